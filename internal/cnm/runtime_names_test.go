package cnm

import (
	"strings"
	"testing"
)

func TestRemoteName(t *testing.T) {
	id := strings.Repeat("ab", 32)
	for want, p := range map[string]RemoteEndpoint{
		"shop-api-1": {Container: "docker-" + id, Name: id, MemberOf: "web", Labels: map[string]string{LabelEngineNamespace: "/key", LabelName: "shop-api-1\napi\nweb"}},
		"web":        {Container: "docker-" + id, Name: id, MemberOf: "web", Labels: map[string]string{LabelEngineNamespace: "/key", LabelName: "web\nweb"}},
		"cache":      {Container: id, Name: id, Labels: map[string]string{LabelPodmanName: "cache", LabelName: id + "\ncache\n" + id[:12]}},
		"renamed":    {Container: id, Name: id, Labels: map[string]string{LabelPodmanName: "cache", LabelName: id + "\nrenamed\n" + id[:12]}},
		"mail":       {Container: "default-" + id, Name: "eth0", Labels: map[string]string{LabelName: "hello\nmail"}},
		"queue":      {Container: "default-queue", Name: "eth0", Labels: map[string]string{LabelName: "hello\nqueue"}},
		"":           {Container: "native", Name: "native", Labels: map[string]string{LabelName: "native\nalias"}},
	} {
		if got := RemoteName(&p); got != want {
			t.Errorf("%+v: got %q, want %q", p, got, want)
		}
	}
}

// A distrusted label may confine a container that would be free, and adds nothing to another policy.
func TestEgressByDistrustedLabel(t *testing.T) {
	updater := Policy{Name: "updater", To: map[string]string{"role": "updater"}, Egress: &Egress{}}
	for want, policies := range map[string][]Policy{"updater": {updater}, "all": {{Name: "all", Egress: &Egress{}}, updater}} {
		sb := &Sandbox{ID: "s", Runtime: Runtime{Labels: updater.To, Image: ImageLabels{Known: true, Keys: []string{"role"}, Distrusted: true}}}
		v := NewRecords().View().With(&Change{
			Networks:  []Pair[Network]{{Is: &Network{ID: "n", Policies: policies}}},
			Endpoints: []Pair[Endpoint]{{Is: &Endpoint{ID: "e", NetworkID: "n", SandboxID: "s"}}},
		})
		if got := EgressOf(v, sb).Policies; len(got) != 1 || got[0].Name != want {
			t.Errorf("got %v, want only %s", got, want)
		}
	}
}
