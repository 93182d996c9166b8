package dnet

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// A learner that restarts before it has received anything has an empty member list. It must not tell the leader to stop.
func TestLearnerRestartsBeforeItCatchesUp(t *testing.T) {
	beside(t, 3)
	hosts := newHosts(t, 3)
	one, three := hosts[0], hosts[2]
	// The learner can fetch the member list, but nothing as large as a snapshot or a batch of entries arrives.
	run(t, three.host, "nft", `table inet cut {
		chain in { type filter hook input priority 0; tcp dport 2388 reject with tcp reset; tcp sport 2388 ct reply bytes > 8000 drop; }
	}`)
	line := joinLine(t, one.dnet("cluster", "init"))
	hosts[1].dnet(line...)
	three.dnet(line...)
	log := three.daemon.log
	listeners := func(want int) {
		t.Helper()
		three.await(fmt.Sprint(want, " listeners of etcd"), func() error {
			if out := run(t, three.host, "ss", "-Hltn", "sport = 2388 or sport = 2387"); strings.Count(out, "LISTEN") != want {
				return errors.New(out)
			}
			return nil
		}, log)
	}
	listeners(2)
	three.stop(syscall.SIGKILL)
	listeners(0)
	run(t, three.host, "nft", "delete table inet cut")
	three.start()

	for _, m := range hosts {
		m.keep(3)
	}
	for _, m := range hosts {
		if log := m.daemon.log.String(); strings.Contains(log, "permanently removed") {
			t.Errorf("an etcd member was told that it had been removed:\n%s", log)
		}
	}
}

// Only the status 410 stops an etcd member, so a host that is no member gets it only with proof that it is out of date.
func TestPeerPortStopsOnlyFormerMembers(t *testing.T) {
	beside(t, 3)
	hosts := newCluster(t, 3)
	one, three := hosts[0], hosts[2]
	three.keep(3)
	i := newIntruder(three, t)
	list, err := i.store.MemberList(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	cluster, removed := list.Header.ClusterId, uint64(0)
	for _, m := range list.Members {
		if m.Name == "192.0.2.3" {
			removed = m.ID
		}
	}
	one.dnet("cluster", "rm", "--force", three.dnet("info", "--format", "{{.ControllerID}}"))

	for name, c := range map[string]struct {
		member, cluster uint64
		want            int
	}{
		"a removed member":               {removed, cluster, http.StatusGone},
		"a member from before a restore": {removed + 1, cluster + 1, http.StatusGone},
		"an unknown member":              {removed + 1, cluster, http.StatusServiceUnavailable},
	} {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://192.0.2.1:2388/raft/probing", nil)
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("X-Server-From", strconv.FormatUint(c.member, 16))
		request.Header.Set("X-Etcd-Cluster-ID", strconv.FormatUint(c.cluster, 16))
		one.await("the status for "+name, func() error {
			answer, err := i.web.Do(request)
			if err != nil {
				return err
			}
			_ = answer.Body.Close()
			if answer.StatusCode != c.want {
				return fmt.Errorf("got %s, want %d", answer.Status, c.want)
			}
			return nil
		}, one.daemon.log)
	}
}
