package kernel

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/kernel/nlsocket"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/netstate"
)

// underWayTime is more than a packet takes from where its state is chosen to where it is encrypted by it.
const underWayTime = 10 * time.Millisecond

// ipsec returns the socket for states and policies of the host. With asked false, there is none where the kernel has none of
// its own: then nobody has made any, and to ask would have it load a module.
func (h *host) ipsec(s *space, asked bool) (conn *rtnl.Conn, err error) {
	s.ipsecMu.Lock()
	defer s.ipsecMu.Unlock()
	if s.ipsec != nil {
		return s.ipsec, nil
	}
	err = s.namespace.Do(func() error {
		if !asked && !hasSocket(unix.NETLINK_XFRM) {
			return nil
		}
		if conn, err = rtnl.DialIPsec(); err != nil {
			return err
		}
		socket, err := watchSocket(unix.NETLINK_XFRM, rtnl.GroupsIPsec)
		if err == nil {
			err = h.watchIPsec(socket)
		}
		if err != nil {
			err = errors.Join(err, conn.Close())
			conn = nil
		}
		return err
	})
	s.ipsec = conn
	return conn, err
}

// watchIPsec reports to those who watch the host when another program takes states or policies away.
func (h *host) watchIPsec(socket *os.File) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return errors.Join(cnm.E("", cnm.Unavailable, errors.New("the host is closed")), socket.Close())
	}
	// Closing the socket ends the read that the watcher waits in.
	context.AfterFunc(h.ctx, func() { _ = socket.Close() })
	h.watchers.Go(func() {
		for buffer := make([]byte, nlsocket.DatagramSize); ; {
			n, err := socket.Read(buffer)
			if err != nil && !errors.Is(err, unix.ENOBUFS) {
				return
			}
			if err == nil && !rtnl.LosesIPsec(buffer[:n], h.sending(), h.taking()) {
				continue
			}
			h.mu.Lock()
			h.watching = slices.DeleteFunc(h.watching, func(w watching) bool { return w.ctx.Err() != nil })
			all := slices.Clone(h.watching)
			h.mu.Unlock()
			for _, w := range all {
				w.notify([]string{netstate.ChannelOwner})
			}
		}
	})
	return nil
}

// hasIPsec reports whether the kernel has IPsec, and the packet filter can ask for it.
func (s *space) hasIPsec() bool {
	_, err := s.sysctls.Read("net/core/xfrm_acq_expires")
	return err == nil && atLeast(Release(), 5, 0)
}

// hasSocket reports whether there is any socket of a netlink protocol in the namespace of this thread.
func hasSocket(protocol int) bool {
	list, err := os.ReadFile("/proc/thread-self/net/netlink")
	for line := range bytes.Lines(list) {
		// The first fields are an address and the protocol.
		if fields := bytes.Fields(line); len(fields) > 1 && string(fields[1]) == strconv.Itoa(protocol) {
			return true
		}
	}
	return err != nil // ask the kernel
}

// Who made a state is said by its request number. Those by which this host takes have the one behind the number of those by
// which it sends, which links of ours have as their group.
func (h *host) sending() uint32 { return h.group }
func (h *host) taking() uint32  { return h.group + 1 }

// ipsecTables is what the host has of ours, and the states of others.
type ipsecTables struct {
	sends, takes, others []rtnl.State
	policies             []rtnl.Policy
}

func (h *host) readIPsec(ctx context.Context, conn *rtnl.Conn) (t ipsecTables, err error) {
	all, err := conn.States(ctx)
	if err != nil {
		return t, err
	}
	for _, s := range all {
		switch s.Request {
		case h.sending():
			t.sends = append(t.sends, s)
		case h.taking():
			t.takes = append(t.takes, s)
		default:
			t.others = append(t.others, s)
		}
	}
	t.policies, err = conn.Policies(ctx)
	t.policies = slices.DeleteFunc(t.policies, func(p rtnl.Policy) bool { return p.Request != h.sending() })
	return t, err
}

// observeChannels returns the channels that are there, also those that lack something.
func (h *host) observeChannels(ctx context.Context, s *space) ([]netstate.Part, error) {
	var t ipsecTables
	conn, err := h.ipsec(s, false)
	if conn != nil {
		t, err = h.readIPsec(ctx, conn)
	}
	if errors.Is(err, unix.EPERM) {
		return nil, nil // who may not see them may not change them either
	}
	if err != nil {
		return nil, err
	}
	if channels := t.channels(); len(channels) > 0 {
		return []netstate.Part{{Owner: netstate.ChannelOwner, Channels: channels}}, nil
	}
	return nil, nil
}

// channels puts together what belongs together.
func (t ipsecTables) channels() (out []netstate.Channel) {
	find := func(local, remote netip.Addr) *netstate.Channel {
		i := slices.IndexFunc(out, func(c netstate.Channel) bool { return c.Local == local && c.Remote == remote })
		if i < 0 {
			i, out = len(out), append(out, netstate.Channel{Local: local, Remote: remote})
		}
		return &out[i]
	}
	for _, p := range t.policies {
		c := find(p.From, p.To)
		c.Port, c.Sends.SPI = p.Port, p.SPI
	}
	for _, s := range t.sends {
		if c := find(s.From, s.To); c.Sends.SPI == s.SPI {
			c.Sends.Key = s.Key
		}
	}
	for _, s := range t.takes {
		c := find(s.To, s.From)
		c.Takes = append(c.Takes, s.Association)
	}
	for _, c := range out {
		slices.SortFunc(c.Takes, func(a, b netstate.Association) int { return cmp.Compare(a.SPI, b.SPI) })
	}
	slices.SortFunc(out, func(a, b netstate.Channel) int { return cmp.Or(a.Local.Compare(b.Local), a.Remote.Compare(b.Remote)) })
	return out
}

// channels carries out changes of channels. What is new is there before the host sends by it, and what is old goes when nothing
// is sent by it any more.
func (a *application) channels(run netstate.Changes) error {
	conn, err := a.h.ipsec(a.space, slices.ContainsFunc(run, func(c netstate.Change) bool { return c.Verb == netstate.Add }))
	if err != nil {
		return changeError(run[0], lacksESP(err))
	}
	if conn == nil {
		return nil
	}
	there, err := a.h.readIPsec(a.ctx, conn)
	if err != nil {
		return changeError(run[0], err)
	}
	plan := channelPlan{there: there, host: a.h}
	for _, c := range run {
		if channel := c.Object.(netstate.Channel); c.Verb == netstate.Add {
			plan.add(c, channel)
		} else {
			plan.remove(c, channel)
		}
	}
	if err := a.execute(conn, plan.comes); err != nil || len(plan.goes) == 0 {
		return err
	}
	if plan.replaces {
		time.Sleep(underWayTime)
	}
	return a.execute(conn, plan.goes)
}

func (a *application) execute(conn *rtnl.Conn, steps []step) error {
	requests := make([]rtnl.Request, len(steps))
	for i, s := range steps {
		requests[i] = s.request
	}
	errs, err := conn.ExecuteAll(a.ctx, requests...)
	if err != nil {
		return changeError(steps[0].change, err)
	}
	for i, err := range errs {
		if err != nil && (steps[i].tolerate == nil || !steps[i].tolerate(err)) {
			return changeError(steps[i].change, lacksESP(err))
		}
	}
	return nil
}

// lacksESP turns the kernel's error into one that says what it is built without.
func lacksESP(err error) error {
	for _, absent := range []error{unix.EPROTONOSUPPORT, unix.ENOSYS, unix.ENOENT} {
		if errors.Is(err, absent) {
			return Absent(FeatureESP)
		}
	}
	return errno.Wrap("", err)
}

// channelPlan is what leads from what is there to channels.
type channelPlan struct {
	there ipsecTables
	host  *host
	// comes is carried out before goes, and replaces says that goes has states by which packets may be on their way.
	comes, goes []step
	replaces    bool
}

func (p *channelPlan) add(change netstate.Change, c netstate.Channel) {
	sends := []rtnl.State{{From: c.Local, To: c.Remote, Association: c.Sends, Request: p.host.sending()}}
	var takes []rtnl.State
	for _, a := range c.Takes {
		takes = append(takes, rtnl.State{From: c.Remote, To: c.Local, Association: a, Request: p.host.taking()})
	}
	p.addStates(change, sends, p.there.sends)
	p.addStates(change, takes, p.there.takes)
	policy := rtnl.Policy{From: c.Local, To: c.Remote, Port: c.Port, SPI: c.Sends.SPI, Request: p.host.sending()}
	if !slices.Contains(p.there.policies, policy) {
		p.comes = append(p.comes, step{change: change, request: rtnl.SetPolicy(policy)})
	}
	p.leave(change, c, sends, takes, c.Port)
}

func (p *channelPlan) remove(change netstate.Change, c netstate.Channel) {
	p.leave(change, c, nil, nil, 0)
}

// addStates adds those of the wanted states that are not there.
func (p *channelPlan) addStates(change netstate.Change, wanted, there []rtnl.State) {
	for _, s := range wanted {
		if slices.ContainsFunc(there, func(o rtnl.State) bool { return sameState(o, s) && o.From == s.From && o.Same(s.Association) }) {
			continue
		}
		for _, all := range [][]rtnl.State{p.there.sends, p.there.takes, p.there.others} {
			if slices.ContainsFunc(all, func(o rtnl.State) bool { return sameState(o, s) }) {
				// The number follows from the key: only an engine that this one comes after can have made it.
				p.comes = append(p.comes, step{change: change, request: rtnl.RemoveState(s), tolerate: gone})
			}
		}
		p.comes = append(p.comes, step{change: change, request: rtnl.AddState(s)})
	}
}

// sameState reports whether the kernel can have only one of two states.
func sameState(a, b rtnl.State) bool { return a.To == b.To && a.SPI == b.SPI }

// leave removes what there is between the two hosts, but for the wanted states and the policy for a port.
func (p *channelPlan) leave(change netstate.Change, c netstate.Channel, sends, takes []rtnl.State, port uint16) {
	for _, policy := range p.there.policies {
		if policy.From == c.Local && policy.To == c.Remote && policy.Port != port {
			p.goes = append(p.goes, step{change: change, request: rtnl.RemovePolicy(policy), tolerate: gone})
		}
	}
	drop := func(there, wanted []rtnl.State, from, to netip.Addr) {
		for _, s := range there {
			if s.From == from && s.To == to && !slices.ContainsFunc(wanted, func(w rtnl.State) bool { return sameState(w, s) }) {
				p.replaces = p.replaces || len(wanted) > 0
				p.goes = append(p.goes, step{change: change, request: rtnl.RemoveState(s), tolerate: gone})
			}
		}
	}
	drop(p.there.sends, sends, c.Local, c.Remote)
	drop(p.there.takes, takes, c.Remote, c.Local)
}
