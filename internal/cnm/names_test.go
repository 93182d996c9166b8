package cnm

import (
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/util/immutable"
)

// site has the containers "one" and "two" with the alias "web" in the network "app".
type site struct {
	*Records
	t *testing.T
}

func newSite(t *testing.T) site {
	s, c := site{NewRecords(), t}, &Change{}
	for _, id := range []string{"one", "two"} {
		c.Sandboxes = append(c.Sandboxes, Pair[Sandbox]{Is: &Sandbox{ID: id, ContainerID: id}})
		c.Endpoints = append(c.Endpoints, Pair[Endpoint]{Is: &Endpoint{ID: id, Name: id, NetworkID: "app", SandboxID: id, MyAliases: []string{"web"}}})
	}
	s.Put(c)
	return s
}

// step applies a change, and checks which backends it reports and how all backends of "web" are afterwards.
func (s site) step(what string, c *Change, reported, backends string) {
	s.t.Helper()
	s.Put(c)
	var ids, states []string
	for _, ep := range c.Backends() {
		ids = append(ids, ep.ID)
	}
	for _, b := range s.View().Backends("app", "web") {
		states = append(states, b.ID+"="+b.Reason)
	}
	if got, state := strings.Join(ids, " "), strings.Join(states, " "); got != reported || state != backends {
		s.t.Errorf("%s: reports %q with the backends %q, want %q with %q", what, got, state, reported, backends)
	}
}

func (s site) edit(id string, edit func(*Endpoint)) *Change {
	c := &Change{}
	edit(c.EditEndpoint(s.View().Endpoint(id)))
	return c
}

func failing(id, reason string) *Change {
	return &Change{Health: []Pair[Health]{{Is: &Health{EndpointID: id, Service: "web", Reason: reason}}}}
}

func remoteWeb(check string, more map[string]*RemoteEndpoint, down ...string) *Change {
	e := &RemoteEndpoints{NetworkID: "app", Down: make(map[string]bool), Endpoints: immutable.Of(map[string]*RemoteEndpoint{
		"s": {Node: "far", Names: []string{"site", "web"}, Service: true, ServiceOptions: ServiceOptions{HealthCheck: check}},
	})}
	for id, r := range more {
		e.Endpoints = e.Endpoints.With(id, r)
	}
	for _, node := range down {
		e.Down[node] = true
	}
	return &Change{Elsewhere: []Pair[RemoteEndpoints]{{Is: e}}}
}

func TestHealthFollowsTheCheck(t *testing.T) {
	s := newSite(t)
	s.step("a failure without a check", failing("one", "refused"), "", "one= two=")
	s.step("a service of another host", remoteWeb("tcp:80", nil), "one two", "one= two=")
	s.step("the same again", remoteWeb("tcp:80", nil), "", "one= two=")
	s.step("a failure", failing("one", "refused"), "one", "one=refused two=")
	s.step("another reason", failing("one", "status 503"), "", "one=status 503 two=")
	s.step("a recovery", &Change{Health: []Pair[Health]{{Was: HealthOf(s.View(), "one", "web")}}}, "one", "one= two=")
	s.step("a second failure", failing("two", "refused"), "two", "one= two=refused")
	s.step("a forged exec check", remoteWeb("exec:/bin/false", nil), "one two", "one= two=")
	s.step("the check again", remoteWeb("tcp:80", nil), "one two", "one= two=")
	s.step("a third failure", failing("two", "refused"), "two", "one= two=refused")
	s.step("a disconnect", s.edit("two", func(ep *Endpoint) { ep.SandboxID = "" }), "", "one=")
	s.step("a late result", failing("two", "refused"), "", "one=")
	s.step("a reconnect", s.edit("two", func(ep *Endpoint) { ep.SandboxID = "two" }), "", "one= two=")
}

func TestAliasIsWithheldOnlyAsService(t *testing.T) {
	s, service := newSite(t), &Endpoint{ID: "s", Name: "web", NetworkID: "app", Balanced: true}
	paused := Pair[Sandbox]{Was: s.View().Sandbox("two"), Is: &Sandbox{ID: "two", ContainerID: "two", Runtime: Runtime{Health: "paused"}}}
	s.step("disabled", s.edit("one", func(ep *Endpoint) { ep.Disabled = true }), "", "one= two=")
	s.step("paused", &Change{Sandboxes: []Pair[Sandbox]{paused}}, "two", "one= two=")
	s.step("a service", &Change{Endpoints: []Pair[Endpoint]{{Is: service}}}, "one two", "one=disabled two=its runtime reports it as paused")
	s.step("no service", &Change{Endpoints: []Pair[Endpoint]{{Was: service}}}, "one two", "one= two=")
}

// A stopping backend gets connections as a last resort, so only a backend that is otherwise ready may count as stopping.
func TestStoppingComesAfterOtherReasons(t *testing.T) {
	s := newSite(t)
	s.Put(remoteWeb("tcp:80", nil))
	report := func(r Runtime) *Change {
		return &Change{Sandboxes: []Pair[Sandbox]{{Was: s.View().Sandbox("two"), Is: &Sandbox{ID: "two", ContainerID: "two", Runtime: r}}}}
	}
	s.step("the signal", report(Runtime{Stopping: true}), "two", "one= two="+BackendStopping)
	s.step("paused", report(Runtime{Stopping: true, Health: "paused"}), "two", "one= two=its runtime reports it as paused")
	s.step("unpaused", report(Runtime{Stopping: true}), "two", "one= two="+BackendStopping)
	s.step("its port closes", failing("two", "refused"), "two", "one= two=refused")
	s.step("dnet stop", s.edit("one", func(ep *Endpoint) { ep.Stopping = true }), "", "one="+BackendStopping+" two=refused")
	s.step("disabled", s.edit("one", func(ep *Endpoint) { ep.Disabled = true }), "", "one=disabled two=refused")
}

func TestDrainEndsAfterTheReset(t *testing.T) {
	s := newSite(t)
	s.Put(remoteWeb("", nil))
	drain := func(ago time.Duration) *Change {
		return s.edit("one", func(ep *Endpoint) { ep.Membership = Membership{Disabled: true, DrainUntil: time.Now().Add(-ago)} })
	}
	ended := func() bool { return s.View().Backends("app", "web")[0].Ended }
	s.step("the time is over", drain(time.Hour), "", "one=drained two=")
	if ended() {
		t.Error("clients forget connections that are not reset yet")
	}
	s.step("the reset", &Change{Drained: []*Endpoint{s.View().Endpoint("one")}}, "one", "one=drained two=")
	if !ended() {
		t.Error("clients keep connections that are reset")
	}
	s.Put(drain(time.Minute))
	if ended() {
		t.Error("the reset of an earlier drain counts")
	}
}

func TestBackendsOfHostThatIsDown(t *testing.T) {
	s, far := newSite(t), map[string]*RemoteEndpoint{"three": {Node: "far", Names: []string{"three", "web"}}}
	s.step("up", remoteWeb("", far), "one two", "one= three= two=")
	s.step("down", remoteWeb("", far, "far"), "", "one= three="+BackendHostDown+" two=")
	s.Put(s.edit("one", func(ep *Endpoint) { ep.Disabled = true }))
	s.step("the last one", s.edit("two", func(ep *Endpoint) { ep.MyAliases = nil }), "", "one=disabled three="+BackendHostDown)
}
