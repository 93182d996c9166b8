package runtimes

import (
	"testing"
)

func TestOneOffIsNoBackend(t *testing.T) {
	h := newHost(t)
	a := h.serveAPI()
	const labels, oneOff = `"dnet.service": "shop", "role": "web", `, `"com.docker.compose.oneoff": "True"`
	a.image("committed", oneOff)
	a.container("db", "", ``, `"role": "db"`)
	a.container("replica", "", ``, labels+`"com.docker.compose.oneoff": "False"`)
	a.container("copy", "committed", ``, labels+oneOff)
	a.container("task", "", ``, labels+oneOff+`, "dnet.service.check": "tcp:81"`)
	db, replica, copied, task := h.start("db"), h.start("replica"), h.start("copy"), h.start("task")
	h.awaitMark("", db, replica, copied, task)
	if service, problem := h.View().Endpoint(task.endpoint).Service, h.sandboxOf(task).Runtime.Problem; service != "" || problem != "" {
		t.Errorf("the task has the service %q and the problem %q", service, problem)
	}
	h.awaitReady(2)
	h.wantReach(task, db, true)
}
