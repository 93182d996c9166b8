package nft

import (
	"errors"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/errno"
)

// TransitTable is the name of the tables of [Transit], in families ip and ip6.
const TransitTable = "libnetwork-transit"

const (
	setTransitLinks = "links"  // links of container networks; each element's comment names its instance
	setTransitOpen  = "routed" // links for which the operator had enabled forwarding
	chainTransit    = "forward"
)

// transitMark is the bit of the packet mark that flags transit traffic between the forward and postrouting hooks.
const transitMark = 0x4000000

// Transit is the table that drops transit traffic: forwarded packets that neither come from nor go to a container network.
// All instances on a host share it, because a packet must pass every table. Its methods act on the calling thread's namespace.
type Transit struct {
	IPv6     bool
	Instance string
	// CloseLater closes a netlink socket in the background. Closing blocks until the kernel has freed the objects that
	// recent transactions deleted, which takes an RCU grace period.
	CloseLater func(closeSocket func() error)
}

// layout returns the table that drops transit traffic: forwarded packets that involve no container network.
//
// The table flags those packets in the forward hook, but drops them only after source NAT. Packets that another program
// has translated are accepted, because that program evidently wants them forwarded. That program therefore keeps
// working even if our daemon is not running and the table stays in place.
func (t Transit) layout() layout {
	table := &nftables.Table{Name: TransitTable, Family: nftables.TableFamilyIPv4}
	if t.IPv6 {
		table.Family = nftables.TableFamilyIPv6
	}
	in, out := meta(expr.MetaKeyIIFNAME, register1), meta(expr.MetaKeyOIFNAME, register1)
	routed := append(meta(expr.MetaKeyIIF, register1), &expr.Cmp{Op: expr.CmpOpNeq, Register: register1, Data: native(0)})
	const last = 200 // after the filter and NAT chains of other programs
	return layout{
		table:  table,
		shapes: []setShape{{name: setTransitLinks, key: types(nftables.TypeIFName)}, {name: setTransitOpen, key: types(nftables.TypeIFName)}},
		chains: []chain{
			base(chainTransit, nftables.ChainHookForward, priorityOffset(nftables.ChainPriorityFilter, last), nftables.ChainTypeFilter,
				static("skip translated connections", bits(expr.CtKeySTATUS, statusSNAT|statusDNAT), accept()),
				static("flag traffic that involves no container network",
					in, notInSet(setTransitLinks), out, notInSet(setTransitLinks), in, notInSet(setTransitOpen), setMark(transitMark, transitMark))),
			base("postrouting", nftables.ChainHookPostrouting, priorityOffset(nftables.ChainPriorityNATSource, last), nftables.ChainTypeFilter,
				static("skip packets that are not flagged", mark(0, transitMark), accept()),
				static("clear the flag", setMark(0, transitMark)),
				static("accept connections that another program has translated", bits(expr.CtKeySTATUS, statusSNAT|statusDNAT), accept()),
				// Drop only routed packets. Bridged frames, which br_netfilter also passes to this hook, have no input
				// link.
				static("drop, because forwarding is enabled for containers only; set the sysctl to 1 to forward everything", routed, drop())),
		},
	}
}

// Present reports whether the table exists.
func (t Transit) Present() (bool, error) {
	opened, err := dial(Options{})
	if err != nil {
		return false, ignoreAbsent(err)
	}
	defer t.CloseLater(opened.conn.CloseLasting)
	return t.present(opened)
}

func (t Transit) present(opened socket) (bool, error) {
	there, err := opened.hasChain(byte(t.layout().table.Family), TransitTable, chainTransit)
	return there, ignoreAbsent(err)
}

// Apply replaces this instance's list of container links in the table, and returns the total number of links of all
// instances. If that total is not zero and the table is missing or damaged, Apply re-creates the table. Only in that
// case does it call the "routed" callback, to get the links from which any packet may be forwarded.
func (t Transit) Apply(links []string, routed func() ([]string, error)) (total int, err error) {
	// Another instance may delete the table while we read it. The nftables library hides the errno of a failed read, so
	// retry after any error.
	for range attempts {
		if total, err = t.attempt(links, routed); err == nil {
			return total, nil
		}
	}
	return 0, errno.Wrap("nftables: limit forwarding to containers", err)
}

func (t Transit) attempt(links []string, routed func() ([]string, error)) (total int, err error) {
	opened, err := dial(Options{})
	if err != nil {
		return 0, err
	}
	defer t.CloseLater(opened.conn.CloseLasting)
	l := t.layout()
	sets := make(map[string]*nftables.Set)
	for id, shape := range l.shapes {
		sets[shape.name] = shape.set(l.table, uint32(id+1))
	}
	before, err := t.links(opened, sets[setTransitLinks])
	if err != nil {
		return 0, err
	}
	after := make(elements)
	for key, e := range before {
		if e.Comment != t.Instance {
			after[key] = e
		}
	}
	for _, link := range links {
		after.add(nftables.SetElement{Comment: t.Instance}, [][]byte{linkName(link)})
	}
	whole, err := l.whole(opened.conn, opened.raw)
	if err != nil || (!whole && len(after) == 0) {
		return 0, err
	}
	if !whole {
		before = nil
		if err := t.create(opened.conn, sets, routed); err != nil {
			return 0, err
		}
	}
	if err := replace(opened.conn, sets[setTransitLinks], before, after); err != nil {
		return 0, err
	}
	return len(after), opened.conn.Flush()
}

// create queues the creation of the table. The "routed" callback lists the links from which any packet may be
// forwarded, and create adds those links to the table. The caller must add the container links.
func (t Transit) create(conn *nftables.Conn, sets map[string]*nftables.Set, routed func() ([]string, error)) error {
	links, err := routed()
	if err != nil {
		return err
	}
	open := make(elements)
	for _, link := range links {
		open.put(nil, linkName(link))
	}
	t.layout().make(conn, sets)
	return replace(conn, sets[setTransitOpen], nil, open)
}

// links reads the table's set of container links. Each element's comment names the instance that added the link.
func (t Transit) links(opened socket, set *nftables.Set) (elements, error) {
	if there, err := t.present(opened); !there {
		return nil, err
	}
	sets, err := opened.conn.GetSets(set.Table)
	if err != nil || !slices.ContainsFunc(sets, func(s *nftables.Set) bool { return s.Name == set.Name }) {
		return nil, err
	}
	list, err := opened.conn.GetSetElements(set)
	out := make(elements)
	for _, e := range list {
		out.add(nftables.SetElement{Comment: strings.TrimRight(e.Comment, "\x00")}, [][]byte{e.Key})
	}
	return out, err
}

// Delete removes the table, if there is one.
func (t Transit) Delete() error {
	const op = "nftables: stop limiting forwarding"
	opened, err := dial(Options{})
	if err != nil {
		return ignoreAbsent(err)
	}
	defer t.CloseLater(opened.conn.CloseLasting)
	if there, err := t.present(opened); !there {
		return errno.Wrap(op, err)
	}
	table := t.layout().table
	opened.conn.AddTable(table) // add the table first, in case another instance has just deleted it
	opened.conn.DelTable(table)
	return errno.Wrap(op, opened.conn.Flush())
}

// ignoreAbsent returns nil if err means that the kernel lacks nftables, and err otherwise. Such a kernel cannot have
// our table.
func ignoreAbsent(err error) error {
	if errors.Is(err, unix.EPROTONOSUPPORT) || errors.Is(err, unix.EINVAL) || errors.Is(err, unix.EAFNOSUPPORT) {
		return nil
	}
	return err
}
