package flowcache

import (
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/link"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// impatient shortens conntrack's timeout for unacknowledged data, and with it the time between sweeps. Entries are not
// picked up in midstream, so a connection whose entry expires is lost.
const (
	impatient     = "sysctl -qw net.netfilter.nf_conntrack_tcp_timeout_unacknowledged=5 net.netfilter.nf_conntrack_tcp_loose=0"
	beyondTimeout = 6 * time.Second
)

// renew waits until the cache carries the connections again.
func (l *lab) renew(pairs ...pair) {
	l.Helper()
	for _, p := range pairs {
		l.wantCached(p)
	}
}

// idleConnectionsLive leaves conntrack with data whose ACK has taken the cache, and lets the connections rest.
func idleConnectionsLive(l *lab, idle time.Duration, names ...string) {
	var pairs []pair
	for _, name := range names {
		p := l.dial(name, len(pairs)%2)
		l.exchange(p, trips, 11)
		pairs = append(pairs, p)
	}
	time.Sleep(idle)
	for _, p := range pairs {
		if err := errors.Join(pass(p.server, p.client, 11, kerneltest.Limit), pass(p.client, p.server, 11, kerneltest.Limit)); err != nil {
			l.Errorf("%s, after %v: %v", p.name, idle, err)
		}
	}
}

func TestIdleConnectionsLive(t *testing.T) {
	t.Parallel()
	l := newLab(t, setup{hosts: 2, script: impatient})
	l.overlay("plain")
	l.hot("plain-mesh", 0)
	idleConnectionsLive(l, beyondTimeout, "outbound", "outbound", "port", "port", "plain-mesh", "plain-mesh", "plain-returning")
}

func TestIdleConnectionsLiveForTenMinutes(t *testing.T) {
	kerneltest.NeedLong(t)
	t.Parallel()
	l := newLab(t, setup{hosts: 1})
	l.hot("port", 0)
	idleConnectionsLive(l, 10*time.Minute, "outbound", "outbound", "port", "port")
}

func (l *lab) wantRenewed(p pair) {
	l.Helper()
	fixture.Eventually(l.T, "the long timeout for "+p.name, func() bool { _, seconds := l.tracked(p); return seconds > 300 })
}

// Conntrack must forget connections whose outside peer has vanished, although the containers give up without sending a RST.
func TestVanishedPeersAreForgotten(t *testing.T) {
	kerneltest.NeedLong(t)
	t.Parallel()
	l := newLab(t, setup{hosts: 1, script: impatient})
	rested, idle := l.hot("port", 0), l.hot("port", 1)
	l.wantRenewed(rested)
	feed, outbound, busy := l.dial("port", 0), l.hot("outbound", 1), l.hot("port", 0)
	for range trips {
		fixture.OK(t, pass(feed.server, feed.client, 11, kerneltest.Limit))
	}
	l.on(outside, "nft 'table inet gone { chain c { type filter hook input priority 0; meta l4proto tcp drop; }; }'")
	for _, sender := range []net.Conn{rested.server, feed.server, outbound.client, busy.server} {
		l.socketOption(sender, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, 1000)
		fixture.OK(t, sender.SetDeadline(time.Time{}))
		fixture.Must[int](t)(sender.Write([]byte("lost")))
	}
	for name, p := range map[string]pair{"rested": rested, "one-way": feed, "outbound": outbound, "busy": busy} {
		fixture.Eventually(t, "the end of the "+name+" connection's entry", func() bool { state, _ := l.tracked(p); return state == "none" })
	}
	l.wantRenewed(idle)
}

func TestStalledConnectionRecovers(t *testing.T) {
	kerneltest.NeedLong(t)
	t.Parallel()
	l := newLab(t, setup{hosts: 1, script: impatient + " net.netfilter.nf_conntrack_tcp_timeout_unacknowledged=10"})
	p := l.hot("port", 0)
	l.wantRenewed(p)
	l.on(outside, "nft 'table inet gone { chain c { type filter hook input priority 0; meta l4proto tcp drop; }; }'")
	passed := make(chan error, 1)
	go func() { passed <- pass(p.server, p.client, 11, time.Minute) }()
	fixture.Eventually(t, "the short timeout", func() bool { _, seconds := l.tracked(p); return seconds <= 10 })
	l.on(outside, "nft delete table inet gone")
	fixture.OK(t, <-passed)
	later := l.hot("port", 0)
	l.wantRenewed(later) // by a sweep that has seen both
	l.wantRenewed(p)
}

func TestCrashRenewsOnlyOurConnections(t *testing.T) {
	kerneltest.NeedLong(t)
	const established = "sysctl -qw net.netfilter.nf_conntrack_tcp_timeout_established="
	l := newLab(t, setup{hosts: 2, script: established + "200"})
	l.overlay("plain")
	far := l.start(second, "far", "plain", engine.WithService("api"), engine.PublishService("84:80"))
	l.paths["far"] = path{l.machines[outside], far.Namespace(), onLAN(first, 84)}
	l.paths["host"] = path{l.machines[outside], l.machines[first], onLAN(first, 80)}
	port, outbound, forwarded, foreign := l.hot("port", 0), l.dial("outbound", 0), l.dial("far", 0), l.dial("host", 0)
	note := fixture.Must[[]string](t)(filepath.Glob(l.configs[first].ExecRoot + "/flowcache*"))[0]
	running := fixture.Must[[]byte](t)(os.ReadFile(note))
	l.restart(func(*engine.Config) {
		fixture.OK(t, os.WriteFile(note, running, 0o600))
		l.on(first, established+"9000")
	})
	for _, p := range []pair{port, outbound, forwarded} {
		l.wantRenewed(p)
	}
	if _, seconds := l.tracked(foreign); seconds > 200 {
		t.Errorf("another program's connection has %d s", seconds)
	}
}

func reset(conn net.Conn) error { return errors.Join(conn.(*net.TCPConn).SetLinger(0), conn.Close()) }

func wantReset(t *testing.T, conn net.Conn) {
	t.Helper()
	fixture.OK(t, conn.SetReadDeadline(time.Now().Add(kerneltest.Limit)))
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("after the other end's reset: %v", err)
	}
}

func TestConntrackFollowsTheEnd(t *testing.T) {
	t.Parallel()
	l := newLab(t, setup{hosts: 1, script: impatient})
	wantState := func(p pair, want string) {
		t.Helper()
		var states []string
		for range kerneltest.Poll(kerneltest.Limit) {
			state, _ := l.tracked(p)
			if state == want {
				return
			}
			states = append(states, state)
		}
		t.Fatalf("conntrack has the states %v, and never %s", slices.Compact(states), want)
	}
	for _, clientFirst := range []bool{true, false} {
		p := l.hot("port", 0)
		one, other := p.client, p.server
		if !clientFirst {
			one, other = other, one
		}
		// Behind unacknowledged data, a tail loss probe would repeat the FIN, which conntrack takes for the other end's.
		fixture.OK(t, pass(other, one, 11, kerneltest.Limit))
		fixture.OK(t, one.(*net.TCPConn).CloseWrite())
		if _, err := other.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Fatalf("after a half close: %v", err)
		}
		wantState(p, "CLOSE_WAIT")
		fixture.OK(t, pass(other, one, 1<<20, kerneltest.Limit))
		fixture.OK(t, other.Close())
		wantState(p, "TIME_WAIT")
	}

	// Conntrack may not believe a RST whose sequence number is news to it. No sweep may then keep the entry.
	p := l.hot("port", 0)
	fixture.OK(t, reset(p.server))
	wantReset(t, p.client)
	for range 2 { // the second sweep shows that the first has ended
		idle := l.hot("port", 0)
		fixture.Eventually(t, "a sweep", func() bool { _, seconds := l.tracked(idle); return seconds > 300 })
	}
	if state, seconds := l.tracked(p); seconds > 300 {
		t.Errorf("after a reset the entry is %s for %d s", state, seconds)
	}
}

// After 2 GiB, a RST's sequence number seems to precede the last ACK that conntrack has seen.
func TestResetAfterLongStream(t *testing.T) {
	kerneltest.NeedLong(t)
	l := newLab(t, setup{hosts: 1})
	p := l.hot("port", 0)
	const size = 3 << 30
	fixture.OK(t, errors.Join(p.client.SetDeadline(time.Time{}), p.server.SetDeadline(time.Time{})))
	go func() {
		for block, left := make([]byte, 1<<20), size; left > 0; left -= len(block) {
			_, _ = p.server.Write(block) // the reader reports a failure
		}
	}()
	fixture.OK(t, p.client.SetReadDeadline(time.Now().Add(5*time.Minute)))
	fixture.Must[int64](t)(io.CopyBuffer(struct{ io.Writer }{io.Discard}, io.LimitReader(p.client, size), make([]byte, 1<<20)))
	fixture.OK(t, reset(p.server))
	wantReset(t, p.client)
}

// programs returns how many tcx programs the first host's uplink has.
func (l *lab) programs() (count int) {
	l.Helper()
	fixture.OK(l, kerneltest.Do(l.machines[first], func() error {
		found, err := net.InterfaceByName(uplink)
		if err != nil {
			return err
		}
		for _, hook := range []ebpf.AttachType{ebpf.AttachTCXIngress, ebpf.AttachTCXEgress} {
			result, err := link.QueryPrograms(link.QueryOptions{Target: found.Index, Attach: hook})
			if err != nil {
				return err
			}
			count += len(result.Programs)
		}
		return nil
	}))
	return count
}

// A client that has sent its FIN may still be receiving a download.
func TestSwitchingKeepsHalfClosedConnections(t *testing.T) {
	t.Parallel()
	l := newLab(t, setup{hosts: 1})
	p := l.hot("port", 0)
	fixture.OK(t, p.client.(*net.TCPConn).CloseWrite())
	fixture.OK(t, pass(p.server, p.client, 32<<20, kerneltest.Limit))
	l.restart(func(c *engine.Config) { c.FlowCache = false })
	fixture.OK(t, pass(p.server, p.client, 1<<20, kerneltest.Limit))
}

func TestSwitchingKeepsConnections(t *testing.T) {
	t.Parallel()
	l := newLab(t, setup{hosts: 1, script: impatient})
	pairs := []pair{l.hot("port", 0), l.hot("outbound", 1)}
	for _, p := range pairs {
		l.exchange(p, 1, 16<<20) // far beyond the window that conntrack knows
	}
	if got, count := l.sysctls(), l.programs(); got != "1 1" || count != 2 {
		t.Errorf("with the setting, the sysctls are %s, and the uplink has %d programs", got, count)
	}
	fixture.Must[[]engine.Difference](t)(l.engines[first].Repair(t.Context(), engine.RepairOptions{}))
	l.restart(func(*engine.Config) {})
	l.renew(pairs...)

	l.restart(func(c *engine.Config) {
		time.Sleep(beyondTimeout) // with no engine to sweep
		c.FlowCache = false
	})
	for _, p := range pairs {
		fixture.OK(t, pass(p.server, p.client, 11, kerneltest.Limit))
		l.wantFullPath("without the setting", p)
		l.exchange(p, 1, 1<<20)
	}
	files, _ := filepath.Glob(l.configs[first].ExecRoot + "/flowcache*")
	if got, count := l.sysctls(), l.programs(); got != "0 0" || count != 0 || len(files) > 0 {
		t.Errorf("without the setting, the sysctls are %s, the uplink has %d programs, and the files are %q", got, count, files)
	}
	l.restart(func(c *engine.Config) { c.FlowCache = true })
	l.renew(pairs...)
}
