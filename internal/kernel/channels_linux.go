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

// inFlightTime is an upper bound on the time between the kernel selecting an SA for a packet and encrypting the packet.
const inFlightTime = 10 * time.Millisecond

// ipsec returns the namespace's XFRM netlink socket, and opens it on first use. A caller that adds SAs must pass
// asked=true, which forces the socket open. Otherwise ipsec returns nil if no process has an XFRM socket in the
// namespace. No SAs can exist in that case, and opening a socket would needlessly load a kernel module.
func (h *host) ipsec(s *openNamespace, asked bool) (conn *rtnl.Conn, err error) {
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

// watchIPsec notifies the host's watchers when another program deletes our IPsec SAs or policies.
func (h *host) watchIPsec(socket *os.File) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return errors.Join(cnm.E("", cnm.Unavailable, errors.New("the host is closed")), socket.Close())
	}
	// Closing the socket interrupts the goroutine's blocked read.
	context.AfterFunc(h.ctx, func() { _ = socket.Close() })
	h.watchers.Go(func() {
		for buffer := make([]byte, nlsocket.DatagramSize); ; {
			n, err := socket.Read(buffer)
			if err != nil && !errors.Is(err, unix.ENOBUFS) {
				return
			}
			if err == nil && !rtnl.LosesIPsec(buffer[:n], h.outboundReqID(), h.inboundReqID()) {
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

// hasIPsec reports whether the kernel supports IPsec and is new enough (Linux 5.0) for firewall rules to match on SAs.
func (s *openNamespace) hasIPsec() bool {
	_, err := s.sysctls.Read("net/core/xfrm_acq_expires")
	return err == nil && atLeast(Release(), "5.0")
}

// hasSocket reports whether the calling thread's namespace has any socket of the given netlink protocol.
func hasSocket(protocol int) bool {
	list, err := os.ReadFile("/proc/thread-self/net/netlink")
	for line := range bytes.Lines(list) {
		// Each line describes one socket. Its second field is the netlink protocol.
		if fields := bytes.Fields(line); len(fields) > 1 && string(fields[1]) == strconv.Itoa(protocol) {
			return true
		}
	}
	return err != nil // if the list of sockets is unreadable, assume that such a socket exists
}

// outboundReqID returns the IPsec reqid of our outbound SAs, which is the interface group number of our links. The
// reqid of our inbound SAs is one higher.
func (h *host) outboundReqID() uint32 { return h.group }
func (h *host) inboundReqID() uint32  { return h.group + 1 }

// ipsecTables holds the IPsec state read from the kernel: our outbound SAs, our inbound SAs, our policies, and the SAs
// of other programs.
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
		case h.outboundReqID():
			t.sends = append(t.sends, s)
		case h.inboundReqID():
			t.takes = append(t.takes, s)
		default:
			t.others = append(t.others, s)
		}
	}
	t.policies, err = conn.Policies(ctx)
	t.policies = slices.DeleteFunc(t.policies, func(p rtnl.Policy) bool { return p.Request != h.outboundReqID() })
	return t, err
}

// observeChannels reads our IPsec SAs and policies from the kernel, and returns them as one [netstate.SAPair] per
// remote host. Incomplete channels are included.
func (h *host) observeChannels(ctx context.Context, s *openNamespace) ([]netstate.Part, error) {
	var t ipsecTables
	conn, err := h.ipsec(s, false)
	if conn != nil {
		t, err = h.readIPsec(ctx, conn)
	}
	if errors.Is(err, unix.EPERM) {
		return nil, nil // without permission to read SAs, we cannot have created any
	}
	if err != nil {
		return nil, err
	}
	if channels := t.channels(); len(channels) > 0 {
		return []netstate.Part{{Owner: netstate.ChannelOwner, Channels: channels}}, nil
	}
	return nil, nil
}

// channels groups the SAs and policies into one channel per pair of hosts.
func (t ipsecTables) channels() (out []netstate.SAPair) {
	find := func(local, remote netip.Addr) *netstate.SAPair {
		i := slices.IndexFunc(out, func(c netstate.SAPair) bool { return c.Local == local && c.Remote == remote })
		if i < 0 {
			i, out = len(out), append(out, netstate.SAPair{Local: local, Remote: remote})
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
	slices.SortFunc(out, func(a, b netstate.SAPair) int { return cmp.Or(a.Local.Compare(b.Local), a.Remote.Compare(b.Remote)) })
	return out
}

// channels applies changes to the IPsec SAs and policies between this host and others. It installs new SAs before
// outgoing traffic switches to them, and deletes old SAs only once no packet uses them.
func (a *applier) channels(run netstate.Changes) error {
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
		channel := c.Object.(netstate.SAPair)
		if c.Verb == netstate.Add {
			plan.add(c, channel)
		} else {
			plan.remove(c, channel)
		}
	}
	if err := a.execute(conn, plan.comes); err != nil || len(plan.goes) == 0 {
		return err
	}
	if plan.replaces {
		time.Sleep(inFlightTime)
	}
	return a.execute(conn, plan.goes)
}

func (a *applier) execute(conn *rtnl.Conn, steps []step) error {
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

// lacksESP turns a kernel error that indicates missing ESP support into one that names the missing build options.
func lacksESP(err error) error {
	for _, absent := range []error{unix.EPROTONOSUPPORT, unix.ENOSYS, unix.ENOENT} {
		if errors.Is(err, absent) {
			return Absent(FeatureESP)
		}
	}
	return errno.Wrap("", err)
}

// channelPlan collects the XFRM requests that turn the current SAs and policies into the desired channels.
type channelPlan struct {
	there ipsecTables
	host  *host
	// The comes field holds the requests that install the new SAs and policies, which run first. The goes field holds
	// the requests that delete the old SAs and policies, which run afterwards.
	comes, goes []step
	// replaces is set if the deletions include SAs that packets in flight may still use.
	replaces bool
}

func (p *channelPlan) add(change netstate.Change, c netstate.SAPair) {
	sends := []rtnl.State{{From: c.Local, To: c.Remote, Association: c.Sends, Request: p.host.outboundReqID()}}
	var takes []rtnl.State
	for _, a := range c.Takes {
		takes = append(takes, rtnl.State{From: c.Remote, To: c.Local, Association: a, Request: p.host.inboundReqID()})
	}
	p.addStates(change, sends, p.there.sends)
	p.addStates(change, takes, p.there.takes)
	policy := rtnl.Policy{From: c.Local, To: c.Remote, Port: c.Port, SPI: c.Sends.SPI, Request: p.host.outboundReqID()}
	if !slices.Contains(p.there.policies, policy) {
		p.comes = append(p.comes, step{change: change, request: rtnl.SetPolicy(policy)})
	}
	p.leave(change, c, sends, takes, c.Port)
}

func (p *channelPlan) remove(change netstate.Change, c netstate.SAPair) {
	p.leave(change, c, nil, nil, 0)
}

// addStates plans the addition of each wanted SA that does not exist yet.
func (p *channelPlan) addStates(change netstate.Change, wanted, there []rtnl.State) {
	for _, s := range wanted {
		if slices.ContainsFunc(there, func(o rtnl.State) bool { return sameState(o, s) && o.From == s.From && o.Same(s.Association) }) {
			continue
		}
		for _, all := range [][]rtnl.State{p.there.sends, p.there.takes, p.there.others} {
			if slices.ContainsFunc(all, func(o rtnl.State) bool { return sameState(o, s) }) {
				// Replace the existing SA that has the same destination and SPI. The SPI is derived from our key, so an
				// earlier run of this library on this host must have left that SA behind.
				p.comes = append(p.comes, step{change: change, request: rtnl.RemoveState(s), tolerate: gone})
			}
		}
		p.comes = append(p.comes, step{change: change, request: rtnl.AddState(s)})
	}
}

// sameState reports whether two SAs have the same destination and SPI. The kernel can hold only one of two such SAs.
func sameState(a, b rtnl.State) bool { return a.To == b.To && a.SPI == b.SPI }

// leave plans the deletion of the IPsec SAs and policies between the channel's two hosts, except those still wanted.
// The wanted ones are the outbound SAs in "sends", the inbound SAs in "takes", and the policy for the given port.
func (p *channelPlan) leave(change netstate.Change, c netstate.SAPair, sends, takes []rtnl.State, port uint16) {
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
