package enginetest

import (
	"errors"
	"fmt"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
)

// Partition cuts the links between the given hosts and all others, in both directions. The given hosts still reach each
// other. Earlier cuts stay, so several calls make several groups.
func (n *Network) Partition(group ...*Host) {
	n.t.Helper()
	n.checkHosts(group...)

	others := slices.DeleteFunc(slices.Clone(n.hosts), func(h *Host) bool { return slices.Contains(group, h) })
	for _, h := range group {
		n.check(h.dropFrom(others...))
	}
	for _, h := range others {
		n.check(h.dropFrom(group...))
	}
}

// Cut silently drops the IP packets from one host to another, including those of open connections. Packets in the other
// direction still arrive, although TCP soon stalls without its acknowledgements. Names still resolve.
func (n *Network) Cut(from, to *Host) {
	n.t.Helper()
	n.checkHosts(from, to)
	if from == to {
		n.check(fmt.Errorf("host %q cannot be cut off from itself", from.ID()))
	}

	n.check(to.dropFrom(from))
}

// Heal restores all links. Open TCP connections resume with their next retransmission.
func (n *Network) Heal() {
	n.t.Helper()

	for _, h := range n.hosts {
		rules := h.namespace.rules
		rules.DelTable(addTable(rules)) // adding it first makes the deletion succeed on a host without cuts
		n.check(rules.Flush())
	}
}

func (n *Network) checkHosts(hosts ...*Host) {
	n.t.Helper()

	if len(hosts) == 0 {
		n.check(errors.New("a partition needs at least one host"))
	}
	for _, h := range hosts {
		if h.network != n {
			n.check(fmt.Errorf("host %q belongs to another network", h.ID()))
		}
	}
}

func addTable(rules *nftables.Conn) *nftables.Table {
	return rules.AddTable(&nftables.Table{Name: "enginetest", Family: nftables.TableFamilyINet})
}

// dropFrom makes the host drop what the senders send. The receiver drops, because a sender's own rule would fail its
// writes with EPERM. A rule matches the source MAC address, which covers all of a sender's IP addresses.
func (h *Host) dropFrom(senders ...*Host) error {
	const (
		sourceMACOffset = 6
		icmpv6          = 58
		solicitation    = 135
		advertisement   = 136
	)

	rules := h.namespace.rules
	table := addTable(rules)
	chain := rules.AddChain(&nftables.Chain{
		Name: "cuts", Table: table, Type: nftables.ChainTypeFilter, Hooknum: nftables.ChainHookPrerouting, Priority: nftables.ChainPriorityRaw,
	})

	for _, sender := range senders {
		rules.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: []expr.Any{
			&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseLLHeader, Offset: sourceMACOffset, Len: uint32(len(sender.mac))},
			&expr.Cmp{Register: 1, Data: sender.mac[:]},
			&expr.Verdict{Kind: expr.VerdictDrop},
		}})
	}

	// Neighbor discovery passes, as ARP does. Otherwise a one-way cut would also stop the other direction.
	rules.InsertRule(&nftables.Rule{Table: table, Chain: chain, Exprs: []expr.Any{
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1},
		&expr.Cmp{Register: 1, Data: []byte{icmpv6}},
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseTransportHeader, Len: 1},
		&expr.Range{Register: 1, FromData: []byte{solicitation}, ToData: []byte{advertisement}},
		&expr.Verdict{Kind: expr.VerdictAccept},
	}})
	return rules.Flush()
}
