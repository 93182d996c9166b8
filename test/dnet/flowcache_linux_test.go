package dnet

import (
	"fmt"
	"io"
	"net"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// cached gives the hosts the setting flowcache.
func cached(_ *testing.T, hosts []*machine) {
	for _, m := range hosts {
		m.stop(syscall.SIGTERM)
		m.settings += "flowcache = true\n"
		m.start()
	}
}

// A killed daemon takes its cache with it. A frozen one leaves it, and it must stop translating.
func TestFlowCacheWithoutDaemon(t *testing.T) {
	kerneltest.NeedLong(t)
	beside(t, 1)
	hosts := newHosts(t, 1)
	m, client := hosts[0], outside(t, hosts[0])
	const timeout = 10 * time.Second
	run(t, m.host, "nft", "table inet operator { chain forward { type filter hook forward priority 0; ct state invalid drop; counter; }; }")
	run(t, m.host, "sysctl", "-qw", "net.netfilter.nf_conntrack_tcp_timeout_unacknowledged=10", "net.netfilter.nf_conntrack_tcp_loose=0")
	cached(t, hosts)
	m.dnet("network", "create", "shop")
	m.connect("shop", "web", "--publish", "81:81")
	converser(t, m.dnet("sandbox", "key", "web"), 81, staying)
	m.followFlows()

	var conn net.Conn
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(kerneltest.Do(client, func() (err error) { conn, err = (&net.Dialer{KeepAlive: -1}).Dial("tcp", "192.0.2.1:81"); return err }))
	defer conn.Close() //nolint:errcheck // nothing to lose
	_, err := io.ReadFull(conn, make([]byte, 1))
	must(err)
	log := m.daemon.log // the first daemon's, since at times there is none
	awaitPath := func(what string, cached bool) {
		t.Helper()
		m.await(what, func() error {
			before := m.forwarded()
			for range 100 {
				must(say(conn))
			}
			if seen := m.forwarded() - before; (cached && seen > 25) || (!cached && seen < 200) {
				return fmt.Errorf("the firewall sees %d packets of 100 round trips", seen)
			}
			return nil
		}, log)
	}
	awaitPath("the cache", true)
	m.listsFlows("192.0.2.50 -> web:81")

	m.stop(syscall.SIGKILL)
	m.start()
	time.Sleep(timeout + time.Second) // conntrack last saw data, and not its ACK
	awaitPath("the cache of the next daemon", true)

	must(m.daemon.Process.Signal(syscall.SIGSTOP))
	awaitPath("the full path beside a frozen daemon", false)
	must(m.daemon.Process.Signal(syscall.SIGCONT))
	awaitPath("the cache again", true)
	m.stop(syscall.SIGKILL)
	awaitPath("the full path without a daemon", false)

	m.settings = strings.Replace(m.settings, "flowcache = true", "", 1)
	m.start()
	awaitPath("the full path without the setting", false)
	if got := run(t, m.host, "sysctl", "-n", "net.netfilter.nf_conntrack_tcp_be_liberal", "net.netfilter.nf_conntrack_tcp_ignore_invalid_rst"); strings.Contains(got, "1") {
		t.Errorf("the sysctls are left as %q", got)
	}
}

// forwarded returns the counter of the table "operator".
func (m *machine) forwarded() int {
	count, _ := strconv.Atoi(regexp.MustCompile(`packets (\d+)`).FindStringSubmatch(run(m.t, m.host, "nft", "list table inet operator"))[1]) // digits
	return count
}
