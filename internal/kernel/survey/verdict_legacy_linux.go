package survey

import (
	"bytes"
	"context"
	"net/netip"
	"slices"
	"strings"

	"github.com/google/nftables/expr"
	"github.com/google/nftables/xt"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/kernel/nftrules"
)

// legacy adds the base chains of iptables-legacy to the report.
func (t *surveyor) legacy(context.Context) error {
	var tables []nftrules.LegacyTable
	err := t.host.Do(func() (err error) {
		tables, err = nftrules.ReadLegacy(func(string) bool { return false })
		return err
	})
	for _, table := range tables {
		t.addLegacy(table)
	}
	return errno.Wrap("tables of iptables-legacy", err)
}

func (t *surveyor) addLegacy(table nftrules.LegacyTable) {
	priority := map[string]int{"raw": -300, "mangle": -150}[table.Name] // NF_IP_PRI_ in netfilter_ipv4.h
	family := map[string]xt.TableFamily{"ip": unix.NFPROTO_IPV4, "ip6": unix.NFPROTO_IPV6}[table.Family]
	isOwn := func(m nftrules.Extension) bool {
		return m.Name == "comment" && bytes.HasPrefix(m.Info, []byte(ownComment))
	}
	rules := make(ruleset)
	for _, in := range table.Chains {
		t.hint(in.Name)
		rules[in.Name] = nil
		for _, r := range in.Rules {
			rules[in.Name] = append(rules[in.Name], legacyRule(family, r))
			if in.Name == userChain && !unconditional(r, "RETURN") && !slices.ContainsFunc(r.Matches, isOwn) {
				t.report.UserRules++
			}
		}
		if in.Policy == "" {
			continue
		}
		c := Chain{Family: table.Family, Table: table.Name + " (legacy)", Name: in.Name, Hook: strings.ToLower(in.Name), Priority: priority, NAT: table.Name == "nat"}
		c.setRules(rules, in.Policy == "DROP") // the later chains are added to the same map
		if in.Policy == "DROP" {
			c.Drops, c.Why = true, "its policy is drop"
		} else if slices.ContainsFunc(in.Rules, func(r nftrules.LegacyRule) bool { return unconditional(r, "DROP") }) {
			c.Drops, c.Why = true, "it has a rule to drop everything"
		}
		t.report.Chains = append(t.report.Chains, c)
	}
}

// unconditional reports whether a rule has no matches, and so sends every packet to the given target.
func unconditional(r nftrules.LegacyRule, target string) bool {
	tests := r.TestsHeader() || r.Protocol != nil || len(r.Matches) > 0
	return r.Target == target && r.Jump == "" && !tests
}

func legacyRule(family xt.TableFamily, in nftrules.LegacyRule) rule {
	r := rule{jump: in.Jump, verdict: targetVerdict(in.Target)}
	if in.In != nil {
		r.when(func(p Packet) match { return matchIf(in.In(p.In)) })
	}
	if in.Out != nil {
		r.when(func(p Packet) match { return matchIf(in.Out(p.Out)) })
	}
	if in.Source != nil {
		r.when(func(p Packet) match { return matchAddress(in.Source, p.Source) })
	}
	if in.Destination != nil {
		r.when(func(p Packet) match { return matchAddress(in.Destination, p.Destination) })
	}
	if in.Protocol != nil {
		r.when(func(p Packet) match { return matchIf(in.Protocol(uint16(p.Protocol))) })
	}
	if in.Rare {
		r.when(unknown)
	}
	for _, m := range in.Matches {
		condition := unknown
		if info, err := xt.Unmarshal(m.Name, family, uint32(m.Revision), m.Info); err == nil {
			condition = matchExtension(&expr.Match{Name: m.Name, Rev: uint32(m.Revision), Info: info})
		}
		r.when(condition)
	}
	return r
}

func matchAddress(test func(netip.Addr) bool, address netip.Addr) match {
	if !address.IsValid() {
		return perhaps
	}
	return matchIf(test(address))
}
