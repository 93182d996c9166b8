package flows

import (
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// The kernel logs only whether policies dropped or passed a packet. This file works out from the records which policies
// did so.

// reportedLater reports whether a packet that was logged as it left a container will be logged again, by policy rules
// further along its path that give the final verdict.
func (f *Feature) reportedLater(s sighting) bool {
	// A routed packet that is not TCP gets its final egress verdict from the IP-layer rules, which run after the bridge
	// rules. The verdict is made there because conntrack can recognize replies at the IP layer. A TCP packet to the
	// host also gets its verdict there, because only those rules know the host's addresses.
	isRestricted := func() bool { return len(f.egress(s.at.Container, Dropped))+len(f.egress(s.at.Container, Audited)) > 0 }
	if s.routed && isRestricted() && (s.Protocol != netstate.TCP || f.Egress.IsHost(s.To.Address)) {
		if verdict := f.judge(s.at.resident, s); !verdict.Allowed || !verdict.Selected() {
			return true
		}
	}
	if s.To.Container == nil || (s.To.Container.Node == f.Node && !s.routed) {
		return false
	}
	selecting, allowing := f.inbound(s)
	return len(selecting) > 0 && len(allowing) == 0
}

// judge returns the egress verdict on a container's packet. For a deleted container, it uses the last rules.
func (f *Feature) judge(sender *resident, s sighting) cnm.EgressVerdict {
	to := netip.AddrPortFrom(s.To.Address, s.Port)
	verdict := f.Egress.Judge(sender.sandboxID, s.Protocol, to) // first, because the sandbox may be deleted meanwhile
	if sender.lastRules != nil && f.Core.View().Sandbox(sender.sandboxID) == nil {
		return sender.lastRules.Judge(s.Protocol, to)
	}
	return verdict
}

// keepLastRules keeps the egress rules of the traced sandboxes that a change deletes. The kernel may deliver their last
// packets after the deletion.
func (f *Feature) keepLastRules(v *cnm.View, c *cnm.Change) {
	for _, p := range c.Sandboxes {
		if p.Is != nil || !f.isTraced(f.appliedTo(p.Was.ID), v, p.Was.ID) {
			continue
		}
		rules := f.Egress.Snapshot(p.Was.ID)

		f.mu.Lock()
		if f.directory != nil && f.directory.residents[p.Was.ID] != nil {
			f.directory.residents[p.Was.ID].lastRules = rules
		}
		f.mu.Unlock()
	}
}

// deciding returns the names of the policies responsible for a flow's verdict. For an allowed flow, these are the
// policies that allowed it. For a denied flow, they are the policies that select the container.
func (f *Feature) deciding(s sighting) []string {
	if s.Verdict != Allowed && !s.inbound {
		return f.egress(s.at.Container, s.Verdict)
	}
	if s.Protocol == 0 {
		return f.Egress.Resolving(s.at.sandboxID, s.To.Names[0])
	}
	selecting, allowing := f.inbound(s)
	if s.Verdict != Allowed {
		return selecting
	}
	sender := s.at
	if s.inbound {
		if sender = f.directory.byAddress[s.From.Address]; sender.resident == nil || sender.Container != s.From.Container {
			return allowing
		}
	}
	verdict := f.judge(sender.resident, s)
	if verdict.By != "" {
		return append([]string{verdict.By}, allowing...)
	}
	// The sending container may have exited since the packet was logged. The DNS answer that allowed the flow is then
	// no longer known. But if the container had only one enforced policy, that policy must have allowed the flow.
	if enforced := f.egress(sender.Container, Dropped); !verdict.Selected() && len(enforced) == 1 {
		return append(enforced, allowing...)
	}
	return allowing
}

// egress returns the names of a container's egress policies in one mode. Pass the verdict Dropped for the enforcing
// policies, or Audited for those in audit mode.
func (f *Feature) egress(c *Container, verdict Verdict) (names []string) {
	if c.isConfined && verdict == Dropped {
		names = append(names, cnm.AllowListName)
	}
	for _, m := range c.memberships {
		n := f.Core.View().Network(m.networkID)
		if n == nil {
			continue
		}
		for i := range n.Policies {
			if p := &n.Policies[i]; p.Egress != nil && verdictOf(p) == verdict && cnm.AppliesTo(n, p, m.labels) {
				names = append(names, p.Name+"."+n.Name)
			}
		}
	}
	return names
}

// verdictOf returns the verdict that a policy gives to traffic it does not allow.
func verdictOf(p *cnm.Policy) Verdict {
	if p.Egress != nil && p.Egress.Audit {
		return Audited
	}
	return Dropped
}

// inbound returns the names of the ingress policies that select a flow's destination, and the subset that allows the
// flow.
func (f *Feature) inbound(s sighting) (selecting, allowing []string) {
	to := s.To.Container
	if to == nil {
		return nil, nil
	}
	v := f.Core.View()
	var rules cnm.Rules
	for _, m := range to.memberships {
		// Normally only the policies of the destination network apply. For traffic that arrives through a gateway link
		// or a published port, the policies of all the container's networks apply.
		if m.network == s.To.Network || (s.inbound && (s.at.gateway || s.uncounted)) {
			rules = append(rules, cnm.RulesFor(v.Network(m.networkID), m.labels)...)
		}
	}
	verdict := rules.Verdict(v, cnm.Packet{Protocol: uint8(s.Protocol), Port: s.Port, Source: s.From.Address, Sender: senderOf(s.From)})
	return titles(verdict.Selecting), titles(verdict.Allowing)
}

// senderOf converts a flow's source to a cnm.Sender. It returns nil if the source is not a container.
func senderOf(from End) *cnm.Sender {
	if from.Container == nil {
		return nil
	}
	out := &cnm.Sender{Labels: from.Container.labelsIn(from.Network)}
	for _, m := range from.Container.memberships {
		out.Networks = append(out.Networks, m.network)
		if m.network == from.Network {
			out.NetworkID = m.networkID
		}
	}
	return out
}

// titles returns the policies' names as NAME.NETWORK. It omits the nameless deny-all policy of a container whose labels
// are not known yet.
func titles(rules cnm.Rules) (out []string) {
	for _, r := range rules {
		if r.Name != "" {
			out = append(out, r.Name+"."+r.Network.Name)
		}
	}
	return out
}
