package dnet

import (
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// A source on another host is traced there. Only an administrator host can ask for that.
func TestWhyFromAnotherHost(t *testing.T) {
	beside(t, 2)
	hosts := newHosts(t, 2)
	admin, worker := hosts[0], hosts[1]
	admin.dnet("cluster", "init")
	worker.dnet(joinLine(t, admin.dnet("cluster", "token", "--role", "worker"))...)
	admin.dnet("network", "create", "--driver", "overlay", "app")
	admin.settle()
	admin.serve("app", "near")
	worker.serve("app", "far")
	worker.serve("app", "doomed")
	admin.says(`a test connection to "near" on host "rack1"`, "why", "far", "near:80")
	admin.explains("far", "near:80", ": arrives\n", `container "far": it runs on host "rack2"`, `tunnelled to host "rack1"`)
	worker.refuse(`"near" on host "rack1": not on this host; run dnet why there`, "why", "near", "far:80")
	admin.says("tried 0", "why", "--format", "tried {{.Tried}}", "--no-connect", "near", "far:80")

	stop, err := kerneltest.Hang(worker.dnet("sandbox", "key", "far"), 81)
	if err != nil {
		t.Fatal(err)
	}
	admin.says(`host "rack2", container "far": its accept queue is full`, "why", "--no-connect", "near", "far:81")
	if err := stop(); err != nil {
		t.Fatal(err)
	}

	worker.dnet("container", "rm", "--force", "doomed")
	admin.says(`container "doomed" left network "app" on host "rack2"`, "why", "near", "doomed:80")
	admin.explains("far", "doomed:80", "does not arrive", `container "doomed" left network "app"`)
}
