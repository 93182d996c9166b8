package dnet

import (
	"errors"
	"fmt"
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
