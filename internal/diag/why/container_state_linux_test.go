package why_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag/diagtest"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/runtimes/containerstate"
	"github.com/docker/libnetwork/test/fixture"
)

func TestWhyRepeatsWhatTheRuntimeKnows(t *testing.T) {
	h := town(t)
	service := engine.Endpoint{Name: "jobs", NetworkID: h.Network.ID, Balanced: true}
	fixture.Must[*engine.Endpoint](t)(h.Engine.CreateEndpoint(t.Context(), service))
	sb, _ := h.Join(t,
		engine.Sandbox{ContainerID: "worker", Runtime: cnm.Runtime{ID: "1234", Name: "worker", Health: "unhealthy"}},
		engine.Endpoint{Name: "worker", NetworkID: h.Network.ID, Service: "jobs"})

	state := ""
	wantAdvice := func(cause containerstate.Cause, from, to, advice string) {
		t.Helper()
		options := h.Options()
		options.Inspect = func(_ context.Context, q containerstate.Query) containerstate.Description {
			if q.ByName {
				return containerstate.Description{}
			}
			return containerstate.Description{Text: state + "the state of " + q.Key, Cause: cause}
		}

		e, err := why.Explain(t.Context(), options, from, to, diagtest.PortWeb, "tcp")
		got := fmt.Sprintln(diagtest.FormatSteps(e), e.Next, err)
		if e.Allowed || !strings.Contains(got, "the state of 1234") || !strings.Contains(got, advice) {
			t.Errorf("%s to %s with cause %q: want the state and %q, got:\n%s", from, to, cause, advice, got)
		}
	}
	wantAdvice(containerstate.CheckFailed, "db", "jobs", `fix the health check of container "worker"`)

	fixture.OK(t, h.Engine.DeleteSandbox(t.Context(), sb))
	wantAdvice("", "db", "worker", "read the log")
	wantAdvice(containerstate.StartFailed, "db", "worker", "fix that error")
	wantAdvice(containerstate.StartFailed, "worker", "db", "fix that error")
	wantAdvice(containerstate.Rebooted, "db", "jobs", "restart policy")
	wantAdvice(containerstate.Removed, "db", "jobs", "dnet compose up")

	state = "it is running, says " // as after "docker network disconnect"
	wantAdvice("", "db", "worker", "connect it to the network again")
	wantAdvice(containerstate.CheckFailed, "db", "worker", "connect it to the network again")
}

func TestWhyNamesAContainerOnNoNetworkOfOurs(t *testing.T) {
	h := town(t)
	for mode, want := range map[string]string{
		"host":           "(network_mode: host), and so is on none of dnet's networks",
		"bridge":         `with Docker's network "bridge", and so is on none of dnet's networks`,
		"container:1234": `namespace of container "1234"`,
	} {
		options := h.Options()
		options.Inspect = func(context.Context, containerstate.Query) containerstate.Description {
			return containerstate.DescribeNetworkMode(mode)
		}

		_, err := why.Explain(t.Context(), options, "agent", "db", diagtest.PortWeb, "tcp")
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "not found") {
			t.Errorf("with the network mode %s, why says: %s", mode, got)
		}
	}
}

func TestUnreadyNameInEverySpelling(t *testing.T) {
	h := town(t)
	// Without a VIP, the name resolves only while a backend is ready.
	service := engine.Endpoint{Name: "Jobs", NetworkID: h.Network.ID, Balanced: true}
	service.RoundRobin = true
	fixture.Must[*engine.Endpoint](t)(h.Engine.CreateEndpoint(t.Context(), service))
	h.Join(t,
		engine.Sandbox{ContainerID: "worker", Runtime: cnm.Runtime{ID: "1234", Name: "worker", Health: "unhealthy"}},
		engine.Endpoint{Name: "worker", NetworkID: h.Network.ID, Service: "Jobs"})

	for _, name := range []string{"Jobs", "jobs", "JOBS", "Jobs.", "Jobs." + h.Network.Name} {
		e, err := why.Explain(t.Context(), h.Options(), "db", name, diagtest.PortWeb, "tcp")
		fixture.OK(t, err)
		if got := diagtest.FormatSteps(e); !strings.Contains(got, `container "worker" is not ready`) {
			t.Errorf("%s: want the container that is not ready, got:\n%s", name, got)
		}
	}
}
