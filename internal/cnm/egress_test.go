package cnm

import (
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"
)

var destinations = map[string]string{
	"Example.ORG.": "example.org", "*.example.org:443": "*.example.org:443/tcp", "*": "*", "*.org:icmp": "*.org:icmp", "a.org:all": "a.org",
	"192.0.2.1/32:53/udp": "192.0.2.1:53/udp", "192.0.2.0/24:1-65535": "192.0.2.0/24:1-65535/tcp", "::ffff:192.0.2.1": "192.0.2.1",
	"2001:db8::1:443": "2001:db8::1:443", "[2001:db8::1]:443": "[2001:db8::1]:443/tcp", "[2001:db8::1]": "2001:db8::1",
	"2001:db8::/32": "2001:db8::/32", "2001:db8::/32:443": "[2001:db8::/32]:443/tcp",
	"tier=back,app=db:5432": "app=db,tier=back:5432/tcp", "image=nginx:1:all": "image=nginx:1:all",
	"service:web": "service:web", "service:web:80": "service:web:80/tcp", "all": "all", "all:53/udp": "all:53/udp",
}

func TestParseDestination(t *testing.T) {
	for text, want := range destinations {
		if d, err := ParseDestination(text); err != nil || d.String() != want {
			t.Errorf("%q: got %q, %v; want %q", text, d, err, want)
		}
	}
	for text, says := range map[string]string{
		"": "want a DNS name", ":80": "want a DNS name", "db:5432": "name=db", "none:80": "full DNS name", "a.*.org": "want a DNS name", "*a.org": "want a DNS name",
		"10.0.0": "want a DNS name", "10.0.0.1/8": "host bits", "a.org:": "port", "a.org:0": "port 0", "a.org:https": "port", "https://a.org": "port",
		"a.org:1-65": "at most 64", "service:": "want a DNS name", "app!=db": "operator", "bücher.de": "want a DNS name", "network:ci": "port",
		"fe80::1%eth0": "port", "a..org": "want a DNS name", "app=\xe9": "UTF-8", "network:\xe9,app=db": "UTF-8",
	} {
		if _, err := ParseDestination(text); !errors.Is(err, Invalid) || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: got %v, want %q", text, err, says)
		}
	}
}

// Go programs give labels as a map, which does not pass through ParseSelector.
func TestSelectorMapMustBeUTF8(t *testing.T) {
	for _, labels := range []map[string]string{{"app": "\xe9"}, {"\xe9": "db"}, {"\xc3": "\xa9"}} {
		if err := CheckSelector(labels); !errors.Is(err, Invalid) || !strings.Contains(err.Error(), "UTF-8") {
			t.Errorf("%q: got %v", labels, err)
		}
	}
}

// FuzzDestination: records store the text, so whatever is accepted reads back the same.
func FuzzDestination(f *testing.F) {
	for text := range destinations {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		egress, err := ParseEgress([]string{text}, false)
		p := Policy{Name: "p", Egress: egress}
		if err != nil || p.Check() != nil {
			return
		}
		var read Policy
		stored, err := json.Marshal(p)
		if err = errors.Join(err, json.Unmarshal(stored, &read)); err != nil || !reflect.DeepEqual(read, p) {
			t.Errorf("%q is stored as %s, and read as %v: %v", text, stored, &read, err)
		}
	})
}

func TestEgressOf(t *testing.T) {
	build := map[string]string{"app": "build"}
	enforced, audited := Policy{Name: "e", To: build, Egress: &Egress{}}, Policy{Name: "a", Egress: &Egress{Audit: true}}
	pending := map[string]string{LabelRuntimeLabels: LabelsPending}
	for name, c := range map[string]struct {
		policies []Policy
		labels   map[string]string
		sandbox  Sandbox
		want     string
	}{
		"an ingress policy":         {[]Policy{{Name: "i"}}, pending, Sandbox{}, ""},
		"enforced beats audited":    {[]Policy{audited, enforced}, build, Sandbox{}, "e"},
		"only audited":              {[]Policy{audited, enforced}, nil, Sandbox{}, "a audit"},
		"labels are pending":        {[]Policy{audited, enforced}, pending, Sandbox{}, " pending"},
		"an audit awaits no labels": {[]Policy{{Name: "a", To: build, Egress: audited.Egress}}, pending, Sandbox{}, ""},
		"labels came early":         {[]Policy{enforced}, pending, Sandbox{Runtime: Runtime{Name: "c"}}, ""},
		"aliases did not":           {[]Policy{{Name: "e", To: map[string]string{LabelName: "x"}, Egress: &Egress{}}}, pending, Sandbox{Runtime: Runtime{Name: "c"}}, " pending"},
		"host access":               {[]Policy{enforced}, build, Sandbox{Access: Access{Kind: AccessHost}}, ""},
	} {
		c.sandbox.ID = "s"
		n := &Network{ID: "n", Policies: c.policies}
		v := NewRecords().View().With(&Change{Networks: []Pair[Network]{{Is: n}}, Endpoints: []Pair[Endpoint]{{Is: &Endpoint{ID: "e", NetworkID: "n", SandboxID: "s", Labels: c.labels}}}})
		confinement, got := EgressOf(v, &c.sandbox), ""
		for _, p := range confinement.Policies {
			got += p.Name
		}
		got += map[bool]string{true: " audit"}[confinement.Audit] + map[bool]string{true: " pending"}[confinement.Pending]
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		if n.HasEgress() && len(Selecting(n, c.labels)) > 0 {
			t.Errorf("%s: an egress policy restricts ingress", name)
		}
	}
}
