package hosts_test

import (
	"context"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/diag"
	icmp "github.com/docker/libnetwork/internal/kernel/echo"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// TestHostsAsked: of many hosts, one never answers and one answers nonsense. Both are waited for once, and all others are
// heard.
func TestHostsAsked(t *testing.T) {
	hosts, network := newHosts(t, number("HOSTS", kerneltest.Count(4, 8)))
	for i, h := range hosts {
		if err := h.attach(network, fmt.Sprint("c", i)); err != nil {
			t.Fatal(err)
		}
		diag.AnswerHosts(diag.Options{Engine: h.Engine})
	}
	store.Handle(hosts[1].Inside().Shared.Requests, "", func(ctx context.Context, _ string, _ struct{}) []byte { <-ctx.Done(); return nil })
	store.Handle(hosts[2].Inside().Shared.Requests, "", func(context.Context, string, struct{}) []byte { return make([]byte, 1<<19) })
	ask := func() (time.Duration, httpapi.ClusterReach) {
		t.Helper()
		there, err := hosts[0].Cluster().Hosts(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		var all []httpapi.ReachHost
		for _, h := range there {
			all = append(all, httpapi.ReachHost{Host: httpapi.Host{ID: h.ID, Name: h.Name, Seen: h.Seen}})
		}
		start := time.Now()
		r, err := diag.Reach(t.Context(), diag.Options{Engine: hosts[0].Engine}, all)
		if err != nil {
			t.Fatal(err)
		}
		return time.Since(start), r
	}
	first, _ := ask()
	before := processorTime(t)
	second, r := ask()
	t.Logf("%d hosts answer within %v, the first time within %v; all of them took %v of processor time", len(hosts), second, first, processorTime(t)-before)
	const timeout = 3*icmp.Limit + time.Second // after which diag.Reach gives up on a host
	if second >= first || second >= timeout {
		t.Errorf("the second answer took %v, the first one %v", second, first)
	}
	for _, h := range r.Hosts {
		if wrong := h.ID == hosts[1].ID() || h.ID == hosts[2].ID(); h.Measured == wrong {
			t.Errorf("host %s: measured %t", h.ID, h.Measured)
		}
	}
}

func processorTime(t *testing.T) time.Duration {
	t.Helper()
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		t.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
