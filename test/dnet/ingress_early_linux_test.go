package dnet

import (
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// A connection that reaches a backend's host before that host has the port's rules is delayed, and not rejected by the
// host's firewall. Usually that state lasts milliseconds. Here it lasts, because the entry host's daemon is stopped while
// the port is kept for a service without a backend.
func TestForwardedConnectionWaitsForTheRules(t *testing.T) {
	beside(t, 2)
	hosts := newCluster(t, 2)
	holder, entry := hosts[0], hosts[1] // the first host has the cluster store
	client := outside(t, entry)
	run(t, holder.host, "nft", `table inet other {
		counter arrived {}
		chain early { type filter hook prerouting priority -500; iifname "vx-ingress*" tcp flags syn counter name arrived; }
		chain forward { type filter hook forward priority 10; iifname "vx-ingress*" ct status ! dnat reject with icmpx admin-prohibited; }
	}`)

	holder.dnet("network", "create", "--driver", "overlay", "app")
	holder.connect("app", "old", "--service", "web", "--publish-service", "8080:80")
	kerneltest.Serve(t, holder.dnet("sandbox", "key", "old"), "old", 80)
	holder.connect("app", "waiting", "--service", "rival", "--publish-service", "8080:80")
	wantMembers(t, hosts, client, "tcp", "192.0.2.%d", 8080, "old")

	holder.dnet("container", "create", "new")
	kerneltest.Serve(t, holder.dnet("sandbox", "key", "new"), "new", 80)
	entry.stop(syscall.SIGKILL)
	holder.dnet("container", "rm", "--force", "old")
	run(t, holder.host, "ip", "neighbour", "flush", "all") // the address is reused, and this daemon announces none
	run(t, holder.host, "nft", "reset", "counter", "inet", "other", "arrived")

	answered := make(chan error, 1)
	go func() {
		_, err := kerneltest.Ask(client, "tcp", "192.0.2.2:8080", time.Minute)
		answered <- err
	}()
	holder.await("the SYN to arrive", func() error {
		if counter := run(t, holder.host, "nft", "list", "counter", "inet", "other", "arrived"); strings.Contains(counter, "packets 0 ") {
			return errors.New(counter)
		}
		return nil
	}, holder.daemon.log)

	holder.dnet("network", "connect", "--service", "web", "--publish-service", "8080:80", "app", "new")
	if err := <-answered; err != nil {
		t.Errorf("the connection has failed: %v", err)
	}

	entry.start()
}
