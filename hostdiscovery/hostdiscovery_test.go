package hostdiscovery_test

import (
	"errors"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/hostdiscovery"
)

type watcher struct {
	lists    chan config.Entries
	failures chan error
	stopped  <-chan struct{}
}

func (w *watcher) Watch(stop <-chan struct{}) (<-chan config.Entries, <-chan error) {
	w.stopped = stop
	return w.lists, w.failures
}

func TestNodes(t *testing.T) {
	w := &watcher{lists: make(chan config.Entries), failures: make(chan error)}
	d := hostdiscovery.NewHostDiscovery(w)
	if d.StopDiscovery() == nil {
		t.Error("stopped before it began")
	}
	events := make(chan string, 9)
	tell := func(what string) func([]net.IP) { return func(ips []net.IP) { events <- fmt.Sprint(what, ips) } }
	watch := func() error { return d.Watch(func() { events <- "active" }, tell("join"), tell("leave")) }
	if err := watch(); err != nil {
		t.Fatal(err)
	}
	if watch() == nil {
		t.Error("watches twice")
	}
	for _, step := range []struct {
		hosts []string
		want  []string
		now   string
	}{
		{[]string{"192.0.2.2", "192.0.2.1", "a name", "192.0.2.2"}, []string{"active", "join[192.0.2.1 192.0.2.2]"}, "[192.0.2.1 192.0.2.2]"},
		{[]string{"192.0.2.2", "2001:db8::1"}, []string{"active", "join[2001:db8::1]", "leave[192.0.2.1]"}, "[192.0.2.2 2001:db8::1]"},
		{[]string{"2001:db8::1", "192.0.2.2"}, []string{"active"}, "[192.0.2.2 2001:db8::1]"},
		{nil, []string{"active", "leave[192.0.2.2 2001:db8::1]"}, "[]"},
	} {
		w.failures <- errors.New("one that changes nothing")
		var list config.Entries
		for _, host := range step.hosts {
			list = append(list, &config.Entry{Host: host, Port: "7946"})
		}
		w.lists <- list
		for _, want := range step.want {
			select {
			case got := <-events:
				if got != want {
					t.Errorf("%v: got %s, want %s", step.hosts, got, want)
				}
			case <-time.After(30 * time.Second):
				t.Fatalf("%v: %s does not come", step.hosts, want)
			}
		}
		if got := fmt.Sprint(d.Fetch()); got != step.now {
			t.Errorf("%v: there are %s, want %s", step.hosts, got, step.now)
		}
	}
	if err := d.StopDiscovery(); err != nil {
		t.Error(err)
	}
	<-w.stopped
	if len(events) > 0 {
		t.Errorf("more happened: %s", <-events)
	}
}
