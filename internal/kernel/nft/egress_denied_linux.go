package nft

import (
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

// This file has the rules for packets that no egress policy allows.
//
// A new TCP connection is denied, counted and logged where its SYN enters the bridge. The client then gets a reset. If the
// kernel cannot send one from the bridge family, the SYN is tagged with refusePriority, and the inet table sends the reset.
// A tagged SYN that stays on the bridge reaches the inet table only with br_netfilter, and is otherwise dropped.

const (
	setAwaiting = "awaiting" // maps a bridge port to the number of its network, or to netstate.PendingPolicy
	setSettled  = "settled"  // a network's number, and the address of a container whose labels are known

	chainAudited = "audited"
	chainRefuses = "refuses"

	// refusePriority is the packet priority that tags a denied SYN on its way to the inet table.
	refusePriority = 0xfff9 << 16
)

// addDenied adds the chains that count, log and drop denied packets, or pass them under an audit-only policy. The quiet
// parameter matches the packets that are neither counted nor logged.
func (o Options) addDenied(l *layout, suffix string, quiet match) {
	policy := types(nftables.TypeClassID)
	l.shapes = append(l.shapes, setShape{name: setTags + suffix, key: policy}, setShape{name: setAudited + suffix, key: policy},
		setShape{name: setRetired + suffix, key: policy, learned: maxGrants})

	drops, audits := o.verdictLog(netstate.LogEgressDrop, expr.MetaKeyIIFNAME), o.verdictLog(netstate.LogEgressAudit, expr.MetaKeyIIFNAME)
	drops.suffix, audits.suffix = suffix, suffix
	report := []rule{
		static("audit instead of dropping under an audit-only policy", isAudited(suffix), goTo(chainAudited)),
		static("do not count or log broadcasts and multicasts", quiet, drop()),
		static("count the packet for its policy", drops.count()),
		static("log the packet", drops.log()),
	}
	deny := []rule{static("deny: no egress policy allows it", drop())}

	chains := []chain{
		{name: chainAudited, rules: []rule{
			static("do not count or log broadcasts and multicasts", quiet, pass()),
			static("count the packet for its policy", audits.count()),
			static("log the packet", audits.log()),
			static("accept under an audit-only policy", pass()),
		}},
		{name: chainDenied, rules: slices.Concat(report, deny)},
	}
	if l.table.Family == nftables.TableFamilyBridge {
		chains = append(chains, chain{name: chainRefuses, rules: slices.Concat(report, refusal())})
	} else { // only this table can tell that an allowed name or the internet has led to the host
		refuse := static("refuse a connection to the host", opening(), resetTCP()).onlyFor(hasInetReject)
		chains[1].rules = slices.Concat(report, []rule{refuse}, deny)
	}

	l.chains = append(chains, l.chains...)
	drops.addTo(l)
	audits.addTo(l)
}

// refusal returns the rules that answer a denied SYN with a reset. They drop the SYN instead if its retransmission may be
// allowed; see [netstate.Await].
func refusal() []rule {
	awaited := all(meta(expr.MetaKeyIIFNAME, register1), inMap(setAwaiting), storePriority())
	rules := []rule{static("drop while the container's labels are not known", awaited, priorityIs(netstate.PendingPolicy), drop())}

	toNeighbour := all(meta(expr.MetaKeyPKTTYPE, register1), differs(unix.PACKET_HOST))
	for _, f := range families() {
		unsettled := all(meta(expr.MetaKeyPRIORITY, register1), f.address(f.destination, behindOne), notInSet(setSettled+f.suffix))
		rules = append(rules, static("drop towards an IPv"+f.suffix+" neighbour that may yet be allowed", etherType(f.etherType()), toNeighbour, awaited, unsettled, drop()))
	}

	return append(rules,
		static("refuse the connection", isProtocol(unix.IPPROTO_TCP), resetTCP()).onlyFor(hasBridgeReject),
		static("tag the SYN for the inet table to refuse", setPriority(refusePriority), accept()))
}

// routedRefusal returns the inet table's rules for a SYN that the bridge table has denied.
func routedRefusal() []rule {
	return []rule{
		static("refuse a connection that the bridge table has denied", priorityIs(refusePriority), isProtocol(unix.IPPROTO_TCP), resetTCP()).onlyFor(hasInetReject),
		static("drop a SYN that the bridge table has denied", priorityIs(refusePriority), drop()),
	}
}

// resetTCP drops a TCP segment, and sends a reset to its sender.
func resetTCP() match { return match{&expr.Reject{Type: unix.NFT_REJECT_TCP_RST}} }

func refusalShapes() []setShape {
	shapes := []setShape{{name: setAwaiting, key: types(nftables.TypeIFName), data: types(nftables.TypeClassID)}}
	for _, f := range families() {
		shapes = append(shapes, setShape{name: setSettled + f.suffix, key: types(nftables.TypeClassID, f.addressType())})
	}

	return shapes
}
