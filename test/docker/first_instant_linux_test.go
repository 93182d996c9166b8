package docker

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// afterBoot is a client that does nothing before the boot. Then it uses the service "web", whose VIP is its $0, and looks
// up the service "shop" until it gets an answer.
const afterBoot = `if [ -e /shared/hold ]; then
	busybox nc -w 20 $0 80 >/shared/connection &
	busybox nslookup -type=a web. >/answer; busybox cp /answer /shared/web
	until busybox nslookup -type=a shop. >/answer; do echo >/shared/asked; done
	echo >/shared/asked; busybox cp /answer /shared/shop
fi; exec sleep 1000`

// One container's start hangs, so Docker reports nothing. A service of another host works meanwhile. A service whose
// only backend is on this host does not exist yet, and its name must not resolve to that backend.
func TestFirstInstantAfterBoot(t *testing.T) {
	kerneltest.NeedLong(t)
	s := newDNSSite(t)
	shared := t.TempDir()
	flags := s.addSlowRuntime(shared)
	vipOf := func(service string) string {
		s.dnetDo("cluster", "wait")
		return fixture.LookUp(t, s.farNamespace, service+".app", dns.TypeA)
	}

	kerneltest.Serve(t, s.farNamespace, "far", 80)
	s.dnetDo("service", "create", "web.app")
	web := vipOf("web")
	s.run("slow", "--restart", "always", "--runtime", "slow")
	s.run("backend", strings.Fields("--restart always --network name=app,alias=shop --label dnet.service=shop")...)
	s.dockerDo("run", "--detach", "--restart", "always", "--stop-timeout", "0", "--volume", shared+":/shared",
		"--network", "app", image, "sh", "-c", afterBoot, web)

	s.end(&s.engine, syscall.SIGTERM)
	s.end(&s.dnetd, syscall.SIGTERM)
	ok(t, os.WriteFile(shared+"/hold", nil, 0o600))
	release := func() { ok(t, os.RemoveAll(shared+"/hold")) }
	defer release()
	s.startManaged()
	s.engine = s.start("dockerd", s.daemon, s.engineFlags("unix://"+s.folder+"/d.sock", flags...)...)

	if got := s.awaitFile(shared + "/web"); !strings.Contains(got, web+"\n") {
		t.Errorf("the first lookup does not give the VIP %s:\n%s", web, got)
	}
	if got := s.awaitFile(shared + "/connection"); !strings.HasPrefix(got, "far") {
		t.Errorf("the first connection to the VIP gets %q", got)
	}

	s.awaitFile(shared + "/asked")
	release()
	got := s.awaitFile(shared + "/shop")
	s.await("the service", func() error { return s.says("shop", "service", "ls", "--balanced") })
	if shop := vipOf("shop"); !strings.Contains(got, shop+"\n") {
		t.Errorf("the first answer for a service that had yet to be created is not its VIP %s:\n%s", shop, got)
	}
}

// addSlowRuntime restarts Docker with the runtime "slow", which starts no container while the directory has a file
// named "hold". It returns Docker's flags for that.
func (s *dnsSite) addSlowRuntime(directory string) []string {
	// Docker first asks the runtime for its features, with one argument.
	const script = "#!/bin/sh\nwhile [ $# -gt 1 ] && [ -e %s/hold ]; do sleep .1; done\nexec runc \"$@\"\n"
	ok(s.t, os.WriteFile(directory+"/runtime", fmt.Appendf(nil, script, directory), 0o700))

	flags := []string{"--add-runtime", "slow=" + directory + "/runtime"}
	s.end(&s.engine, syscall.SIGTERM)
	s.startEngine(flags...)
	return flags
}

// awaitFile waits until a file is not empty, and returns its content.
func (s *dnsSite) awaitFile(path string) string {
	s.t.Helper()
	var content []byte
	s.await(path, func() (err error) {
		if content, err = os.ReadFile(path); len(content) == 0 {
			return os.ErrNotExist
		}
		return err
	})
	return string(content)
}
