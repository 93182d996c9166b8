package cnm

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// The sorted lists follow random changes, committed or not, and a list that was returned stays as it is.
func TestViewIsSorted(t *testing.T) {
	random, records := rand.New(rand.NewPCG(1, 2)), NewRecords()
	endpoints, sandboxes := make(map[string]*Endpoint), make(map[string]*Sandbox)
	for step := range 500 {
		id, name := fmt.Sprint(random.IntN(20)), fmt.Sprint(random.IntN(10))
		c := &Change{
			Endpoints: []Pair[Endpoint]{{Was: endpoints[id], Is: &Endpoint{ID: id, Name: name, NetworkID: "app"}}},
			Sandboxes: []Pair[Sandbox]{{Was: sandboxes[id], Is: &Sandbox{ID: id, ContainerID: name}}},
		}
		if endpoints[id] != nil && random.IntN(2) == 0 {
			c.Endpoints[0].Is, c.Sandboxes[0].Is = nil, nil
		}
		put(endpoints, c.Endpoints[0], func(*Endpoint) string { return id })
		put(sandboxes, c.Sandboxes[0], func(*Sandbox) string { return id })
		check := func(what string, v *View) {
			if !slices.Equal(v.EndpointsOf("app"), slices.SortedFunc(maps.Values(endpoints), compareEndpoints)) ||
				!slices.Equal(v.Sandboxes(), slices.SortedFunc(maps.Values(sandboxes), compareSandboxes)) {
				t.Fatalf("step %d: the lists of the %s change are wrong", step, what)
			}
		}
		returned := records.View().EndpointsOf("app")
		before := slices.Clone(returned)
		check("pending", records.View().With(c))
		records.Put(c)
		check("committed", records.View())
		if !slices.Equal(returned, before) {
			t.Fatalf("step %d: a returned list has changed", step)
		}
	}
}
