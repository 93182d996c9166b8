package perpacket

import (
	"fmt"

	"github.com/docker/libnetwork/internal/kernel/nftrules"
)

func readLegacy() (out []*table, _ error) {
	tables, err := nftrules.ReadLegacy(func(name string) bool { return name == "nat" }) // it sees only the first packet of a connection
	for _, in := range tables {
		t := &table{family: in.Family + "tables-legacy", name: in.Name}
		for _, c := range in.Chains {
			one := &chain{name: c.Name, hooked: c.Policy != ""}
			if one.hooked {
				one.sees = allTraffic
			}
			for i, r := range c.Rules {
				one.rules = append(one.rules, rule{fmt.Sprint("number ", i+1), legacySteps(r)})
			}
			t.add(one)
		}
		out = append(out, t)
	}
	return out, err
}

func legacySteps(r nftrules.LegacyRule) (out []step) {
	if r.TestsHeader() {
		out = append(out, step{effect: matches})
	}
	if r.Protocol != nil {
		out = append(out, protocols().where(func(protocol uint32) bool { return r.Protocol(uint16(protocol)) }))
	}
	for _, m := range r.Matches {
		out = append(out, match(m.Name, uint32(m.Revision), m.Info)...)
	}
	if r.Jump != "" {
		out = append(out, step{effect: jumps, chain: r.Jump})
	}
	if r.Target != "" {
		out = append(out, target(r.Target))
	}
	return out
}
