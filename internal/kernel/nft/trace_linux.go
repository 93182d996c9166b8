package nft

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// The trace table logs the first packet of each connection at bridge ports, where conntrack sees nothing without
// br_netfilter. The Filter's netlink socket owns the table (NFT_TABLE_F_OWNER), so no other program can change or flush
// it, and the kernel deletes it when this process exits or is killed.

const (
	// traceInfix is the middle of the trace table's name, which ends in a random string. With a fixed name, a saved
	// ruleset could not be reloaded while our process owns a table of that name.
	traceInfix = "-flows."

	setTraced = "traced" // bridge ports whose connections are logged
	setOthers = "others" // EtherTypes that are logged on the bridge ports that are not in setTraced
	setLogged = "logged" // UDP and SCTP flows that were already logged: bridge port, address, protocol and L4 ports
)

const (
	// traceLogRate is the maximum number of connections per second that are logged for one bridge port and direction.
	// It is also the burst size.
	traceLogRate = 20000
	// knownTime is how long an idle flow stays in the set of flows that were already logged. It equals the default of
	// nf_conntrack_udp_timeout.
	knownTime = 30 * time.Second
	// maxTracedFlows is the maximum size of the set of flows that were already logged, per IP family. Each element
	// takes about 150 bytes.
	maxTracedFlows = 1 << 17
	// tracePriority is the priority of the chains that log connections. They run after all filter chains and after
	// br_netfilter.
	tracePriority   = 250
	icmpEchoRequest = 8
)

// traces is the state of the trace table, which logs new connections. Only the Filter's own netlink socket can change
// that table, so its contents never need to be read back from the kernel.
type traces struct {
	present map[entry]bool
	// users counts the entries of present by their link.
	users map[string]int
	// table and sets are the nftables objects that log connections. They are nil while logging is off for all bridge
	// ports.
	table *nftables.Table
	sets  map[string]*nftables.Set
	// unlogged counts the packets that were not logged because of the rate limit. It covers only earlier trace tables,
	// whose kernel counters were deleted with them.
	unlogged uint64
}

func isTrace(c netstate.Change) bool { return c.Object.(netstate.Intent).Kind == netstate.Trace }

func (o Options) traceTable() *nftables.Table {
	name := o.Table + traceInfix + strings.ToLower(rand.Text()[:6])

	return &nftables.Table{Name: name, Family: nftables.TableFamilyBridge, Flags: nftables.TableFlagOwner} // from Linux 5.12 on
}

func (o Options) tracing() layout {
	l := layout{table: o.traceTable(), shapes: []setShape{
		{name: setTraced, key: types(nftables.TypeIFName)}, {name: setOthers, key: types(nftables.TypeEtherType)},
	}}
	for suffix, address := range map[string]nftables.SetDatatype{ipv4: nftables.TypeIPAddr, ipv6: nftables.TypeIP6Addr} {
		key := types(nftables.TypeIFName, address, nftables.TypeInetProto, nftables.TypeInetService, nftables.TypeInetService)
		l.shapes = append(l.shapes, setShape{name: setLogged + suffix, key: key, learned: maxTracedFlows})
	}
	sent, received := o.verdictLog(netstate.LogSent, expr.MetaKeyIIFNAME), o.verdictLog(netstate.LogReceived, expr.MetaKeyOIFNAME)
	other := o.verdictLog(netstate.LogOther, sent.link)
	sent.rate, received.rate, other.rate = traceLogRate, traceLogRate, traceLogRate
	outbound := func(f family) match {
		return f.conversation(sent.link, f.destination, offsetDestinationPort, offsetSourcePort)
	}
	l.chains = slices.Concat(firstPackets(sent, outbound), firstPackets(other, outbound), firstPackets(received, func(f family) match {
		return f.conversation(received.link, f.source, offsetSourcePort, offsetDestinationPort)
	}))
	traced := func(v verdictLog) rule {
		return static("log new connections of containers whose flows are being recorded", meta(v.link, register1), inSet(setTraced), jump(string(v.reason)))
	}
	priority := nftables.ChainPriorityRef(tracePriority)
	l.chains = append(l.chains,
		base("input", nftables.ChainHookInput, priority, nftables.ChainTypeFilter, traced(sent),
			static("log new connections from bridge ports that are not identified yet", meta(expr.MetaKeyPROTOCOL, register1), inSet(setOthers),
				meta(other.link, register1), notInSet(setTraced), jump(string(other.reason)))),
		base("forward", nftables.ChainHookForward, priority, nftables.ChainTypeFilter, traced(sent), traced(received)),
		base("output", nftables.ChainHookOutput, priority, nftables.ChainTypeFilter, traced(received)))
	sent.addTo(&l)
	received.addTo(&l)
	other.addTo(&l)
	return l
}

// firstPackets returns the chains that log the first packet of each connection, for one direction of a bridge port. The
// "flow" parameter returns the nftables expressions that build a packet's flow key. The key must be the same for both
// directions of a connection.
func firstPackets(v verdictLog, flow func(family) match) []chain {
	is := func(protocol netstate.Protocol) match { return all(transport(), equals(byte(protocol))) }
	datagrams, fresh := chain{name: string(v.reason) + "-datagrams"}, []rule(nil)
	for _, f := range families() {
		known, refresh := setLogged+f.suffix, all(flow(f), updateSet(setLogged+f.suffix, knownTime))
		datagrams.rules = append(datagrams.rules, static("refresh a flow that is already logged, in either direction",
			etherType(f.etherType()), flow(f), inSet(known), refresh, leave()))
		fresh = append(fresh, static("record and log a new flow, unless the set is full", etherType(f.etherType()), refresh, v.log()))
	}
	datagrams.rules = append(datagrams.rules, fresh...)
	return []chain{datagrams, {name: string(v.reason), rules: []rule{
		static("skip TCP other than the initial SYN", is(netstate.TCP), masked(tcpFlags, tcpSyn|tcpAck),
			match{&expr.Cmp{Op: expr.CmpOpNeq, Register: register1, Data: []byte{tcpSyn}}}, accept()),
		static("skip broadcasts and multicasts", isMulticast(), accept()),
		static("skip a SYN that an egress policy has denied", priorityIs(refusePriority), accept()),
		static("log the initial SYN", is(netstate.TCP), v.log()),
		static("stop here, so that a SYN between two recorded containers is logged only once", is(netstate.TCP), accept()),
		static("check for a new UDP flow", is(netstate.UDP), goTo(datagrams.name)),
		static("check for a new SCTP flow", is(netstate.SCTP), goTo(datagrams.name)),
		static("log ping requests", etherType(unix.ETH_P_IP), is(netstate.ICMP), transportByte(0), equals(icmpEchoRequest), v.log()),
		static("log ping requests", etherType(unix.ETH_P_IPV6), icmp6(icmp6EchoRequest), v.log()),
	}}}
}

// trace applies the netstate.Trace changes, which turn connection logging on or off for bridge ports, in one batch. The
// trace table is created with the first traced port and deleted with the last.
func (f *Filter) trace(changes netstate.Changes) error {
	wanted, users := f.traces.plan(changes)
	left := len(f.traces.users)
	for link, count := range users {
		left += min(count, 1) - min(f.traces.users[link], 1)
	}

	next := f.traces
	switch {
	case left == 0 && next.table == nil:
		return nil
	case left == 0:
		last, _ := f.readCounters(maps.Values(next.sets)) // delete the table even if its counters are unreadable
		f.conn.DelTable(next.table)
		next = traces{unlogged: next.unlogged + last.Unlogged}
	case next.table == nil:
		l := f.options.tracing()
		next.table, next.sets, next.present, next.users = l.table, l.sets(), make(map[entry]bool), make(map[string]int)
		l.make(f.conn, next.sets)
	}

	var err error
	if left > 0 {
		before, after := traceElements(users, f.traces.users), traceElements(users, users)
		for _, name := range []string{setTraced, setOthers} {
			err = errors.Join(err, replace(f.conn, next.sets[name], before[name], after[name]))
		}
	}
	if err = errors.Join(err, f.conn.Flush()); err != nil {
		return err
	}

	if f.traces = next; left > 0 {
		mergeInto(next.present, wanted)
		mergeInto(next.users, users)
	}
	return nil
}

// plan returns the new values of those keys of t.present and t.users that the changes concern. Its cost does not depend on the
// other traced ports.
func (t traces) plan(changes netstate.Changes) (wanted map[entry]bool, users map[string]int) {
	wanted, users = make(map[entry]bool), make(map[string]int)
	for _, c := range changes {
		if intent := c.Object.(netstate.Intent); isTrace(c) {
			wanted[entry{c.Owner, intent}], users[intent.Link] = c.Verb == netstate.Add, t.users[intent.Link]
		}
	}

	for e, isWanted := range wanted {
		if isWanted && !t.present[e] {
			users[e.intent.Link]++
		} else if !isWanted && t.present[e] {
			users[e.intent.Link]--
		}
	}
	return wanted, users
}

// mergeInto copies values into a map, and deletes the keys whose value is zero.
func mergeInto[K, V comparable](into, values map[K]V) {
	var zero V
	for key, value := range values {
		if into[key] = value; value == zero {
			delete(into, key)
		}
	}
}

// traceElements returns the trace table's elements, by set name, for those keys of links that have users.
func traceElements(links, users map[string]int) map[string]elements {
	out := map[string]elements{setTraced: {}, setOthers: {}}
	for link := range links {
		switch {
		case users[link] == 0:
		case link != netstate.OtherPorts:
			out[setTraced].put(nil, linkName(link))
		default:
			for _, f := range families() {
				out[setOthers].put(nil, binary.BigEndian.AppendUint16(nil, f.etherType()))
			}
		}
	}
	return out
}

// CanTrace returns Unsupported if the kernel cannot create a bridge table that is owned by a process, which connection
// logging needs.
func (f *Filter) CanTrace() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.traces.table != nil {
		return nil
	}
	f.conn.DelTable(f.conn.AddTable(f.options.traceTable()))
	if err := f.conn.Flush(); err != nil {
		return cnm.E("", cnm.Unsupported, fmt.Errorf("recording connections needs Linux 5.12 or later, with CONFIG_NF_TABLES_BRIDGE: %w", err))
	}
	return nil
}
