package nft

import (
	"math"
	"slices"
	"testing"

	"github.com/google/nftables"
)

func TestNoChainSharesAKernelPriority(t *testing.T) {
	const defrag, conntrack, dnat, snat, confirm = -400, -200, -100, 100, math.MaxInt32
	kernel := map[nftables.ChainHook][]nftables.ChainPriority{
		*nftables.ChainHookPrerouting:  {defrag, conntrack, dnat},
		*nftables.ChainHookOutput:      {defrag, conntrack, dnat},
		*nftables.ChainHookInput:       {snat, confirm},
		*nftables.ChainHookPostrouting: {snat, confirm},
	}
	layouts := Options{IPsec: true}.layouts()
	for _, f := range families() {
		layouts = append(layouts, newIngressLayout(f, ingressVariant{table: "ingress"}).layout)
	}
	for _, l := range layouts {
		for _, c := range l.chains {
			switch {
			case c.hook == nil || c.kind == nftables.ChainTypeNAT: // the kernel's NAT hook calls these
			case l.table.Family == nftables.TableFamilyBridge:
				// nf_conntrack_bridge defragments in prerouting.
				if *c.priority >= -1 || (*c.hook == *nftables.ChainHookPrerouting && *c.priority == conntrack) {
					t.Errorf("bridge table %q, chain %q: priority %d is conntrack's, or not before br_netfilter", l.table.Name, c.name, *c.priority)
				}
			case slices.Contains(kernel[*c.hook], *c.priority):
				t.Errorf("table %q, chain %q: the kernel has a hook at priority %d", l.table.Name, c.name, *c.priority)
			}
		}
	}
}

// The kernel's rules of a conditional chain are told apart by their comments, and noted in 64 bits.
func TestConditionalRulesCanBeRecognized(t *testing.T) {
	for _, l := range (Options{IPsec: true}).layouts() {
		for id, c := range l.conditional {
			comments := make(map[string]bool)
			for _, r := range c.rules {
				comments[r.comment] = true
			}
			jumpedTo := c.hook == nil // such a chain must never be empty, which would delete it
			if (jumpedTo && !slices.ContainsFunc(c.rules, func(r rule) bool { return r.when|r.unless == 0 })) || len(comments) != len(c.rules) || len(c.rules) > 64 {
				t.Errorf("table %q, chain %q: %d rules with %d comments; base chain: %t", id.table.Name, id.name, len(c.rules), len(comments), c.hook != nil)
			}
		}
	}
}
