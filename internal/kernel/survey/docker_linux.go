package survey

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/docker/libnetwork/internal/kernel/nftrules"
	"github.com/docker/libnetwork/internal/netstate"
)

// With its nftables backend, Docker filters the traffic to each of its bridges in one chain of dockerTable. The chain's
// name is dockerInbound followed by the bridge's name.
const dockerTable, dockerInbound = "docker-bridges", "filter-forward-in__"

// dockerBridge returns the bridge whose inbound traffic a Docker chain filters.
func dockerBridge(c *nftables.Chain) (bridge string, ok bool) {
	bridge, ok = strings.CutPrefix(c.Name, dockerInbound)
	return bridge, ok && c.Table.Name == dockerTable
}

// noteDocker adds to the report the number of rules in DOCKER-USER, and the Docker bridges that drop traffic to
// published services. It ignores other chains.
func (t *surveyor) noteDocker(c *nftables.Chain, rules []nftrules.Rule) {
	if c.Name == userChain {
		t.report.UserRules += countRules(rules)
	}
	if bridge, ok := dockerBridge(c); ok && dropsServices(c, rules) {
		t.report.MarkRefused = append(t.report.MarkRefused, Bridge{bridge, c.Table.Family == nftables.TableFamilyIPv6})
	}
}

// dropsServices reports whether the chain of a bridge ends in a drop, and has no rule that accepts netstate.ServiceMark.
func dropsServices(c *nftables.Chain, rules []nftrules.Rule) bool {
	dropping, _ := drops(c, rules)
	return dropping && !slices.ContainsFunc(rules, func(r nftrules.Rule) bool { return acceptsServiceMark(byte(c.Table.Family), r) })
}

// acceptsServiceMark reports whether r has the form "meta mark [& MASK] == VALUE accept" and matches
// netstate.ServiceMark.
func acceptsServiceMark(family byte, r nftrules.Rule) bool {
	var value []byte
	for _, e := range r.Expressions {
		decode := func(to expr.Any) bool { return expr.Unmarshal(family, e.Data, to) == nil }
		meta, bits, compare := new(expr.Meta), new(expr.Bitwise), new(expr.Cmp)
		switch {
		case e.Name == "counter":
		case e.Name == "meta" && decode(meta) && meta.Key == expr.MetaKeyMARK:
			value = binary.NativeEndian.AppendUint32(nil, netstate.ServiceMark)
		case e.Name == "bitwise" && decode(bits):
			for i := range min(len(value), len(bits.Mask)) {
				value[i] &= bits.Mask[i]
			}
		case e.Name == "cmp" && decode(compare) && compare.Op == expr.CmpOpEq && bytes.Equal(value, compare.Data):
		default:
			return value != nil && e.Decides && e.Verdict == expr.VerdictAccept
		}
	}
	return false
}

// ownRule reports whether a rule in one of Docker's chains has our comment. iptables stores a comment either in the
// rule's user data or in a match expression.
func ownRule(r nftrules.Rule) bool {
	has := func(data []byte) bool { return bytes.Contains(data, []byte(ownComment)) }
	return has(r.UserData) || slices.ContainsFunc(r.Expressions, func(e nftrules.Expression) bool { return e.Name == "match" && has(e.Data) })
}

// ownComment begins the comments of our rules in Docker's chains.
const ownComment = "libnetwork "
