package nft

import (
	"errors"
	"maps"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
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
func (t Transit) Present() (there bool, err error) {
	err = t.use("look for the limit on forwarding", func(s socket) (err error) { there, err = s.hasTable(t.layout().table); return err })
	return there, ignoreAbsent(err)
}

func (t Transit) use(op string, do func(socket) error) error {
	closeSocket, err := update(op, do)
	if err == nil {
		t.CloseLater(closeSocket)
	}
	return err
}

// Apply replaces this instance's list of container links in the table, and returns the total number of links of all
// instances. If that total is not zero and the table is missing or damaged, Apply rewrites the table. Only in that
// case does it call the "routed" callback, to get the links from which any packet may be forwarded.
func (t Transit) Apply(links []string, routed func() ([]string, error)) (total int, err error) {
	// Another instance may delete or rewrite the table while we read it, so retry after any error.
	for range attempts {
		err = t.use("limit forwarding to containers", func(s socket) (err error) { total, err = t.attempt(s, links, routed); return err })
		if err == nil {
			return total, nil
		}
	}
	return 0, err
}

func (t Transit) attempt(s socket, links []string, routed func() ([]string, error)) (total int, err error) {
	l := t.layout().withCachedMark()
	before, err := s.readElements(l.sets()[setTransitLinks])
	if err != nil {
		return 0, err
	}
	after := maps.Clone(before)
	maps.DeleteFunc(after, func(_ string, e nftables.SetElement) bool { return e.Comment == t.Instance })
	for _, link := range links {
		after.add(nftables.SetElement{Comment: t.Instance}, [][]byte{linkName(link)})
	}
	have, want := setElements{setTransitLinks: before}, setElements{setTransitLinks: after, setTransitOpen: {}}
	if whole, err := l.holds(s, nil, false); whole {
		return len(after), l.change(s, have, want)
	} else if err != nil || len(after) == 0 {
		return 0, err
	}
	open, err := routed()
	if err != nil {
		return 0, err
	}
	for _, link := range open {
		want[setTransitOpen].put(nil, linkName(link))
	}
	return len(after), l.sync(s, have, want)
}

// Delete removes the table, if there is one.
func (t Transit) Delete() error {
	return ignoreAbsent(t.use("stop limiting forwarding", t.layout().remove))
}

// ignoreAbsent returns nil if err means that the kernel lacks nftables, and err otherwise. Such a kernel cannot have
// our table.
func ignoreAbsent(err error) error {
	if errors.Is(err, unix.EPROTONOSUPPORT) || errors.Is(err, unix.EINVAL) || errors.Is(err, unix.EAFNOSUPPORT) {
		return nil
	}
	return err
}
