package controller_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// TestDisableService: a sandbox gets connections of its service as long as that is not disabled.
func TestDisableService(t *testing.T) {
	s := fixture.NewScratch(t)
	c := s.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "shop", ""))
	members := make(map[string]libnetwork.Sandbox)
	for _, name := range []string{"one", "two"} {
		sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox(name))
		ep := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint(name, libnetwork.CreateOptionService("web", "", nil, nil, nil)))
		fixture.OK(t, ep.Join(sb))
		kerneltest.Serve(t, sb.Key(), name, 80)
		members[name] = sb
	}
	client := fixture.Must[libnetwork.Sandbox](t)(fixture.Attach(n, c, "client"))
	service := fixture.Must[libnetwork.Endpoint](t)(n.EndpointByName("web"))
	want := func(names ...string) {
		t.Helper()
		var seen []string
		fixture.Eventually(t, fmt.Sprint("answers from ", names), func() bool {
			seen = nil
			for range 30 {
				answer, err := kerneltest.Ask(client.Key(), "tcp", fixture.Address(service).String()+":80", kerneltest.Limit)
				if err != nil {
					return false
				}
				name, _, _ := strings.Cut(answer, " ")
				seen = append(seen, name)
			}
			slices.Sort(seen)
			return slices.Equal(slices.Compact(seen), names)
		})
	}
	want("one", "two")
	fixture.OK(t, members["one"].DisableService())
	want("two")
	fixture.OK(t, members["one"].EnableService())
	want("one", "two")
	fixture.Empty(t, c)
}
