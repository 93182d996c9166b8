package nft

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/xt"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/nftrules"
	"github.com/docker/libnetwork/internal/netstate"
)

// Docker leads a container's queries to its DNS server by NAT, which turns conntrack on for all of the container's packets.
// This file replaces those rules by a stateless redirect on the loopback link. See
// docs/internals/decisions/0257-stateless-dns.md.

// Docker's NAT rules in a container: a jump to each of its two chains, and in each a rule for UDP and one for TCP.
const (
	chainDockerDNAT = "DOCKER_OUTPUT"
	dockerRuleCount = 6
)

func dockerNAT() *nftables.Table {
	return &nftables.Table{Name: "nat", Family: nftables.TableFamilyIPv4}
}

// standInTable returns the table that replaces Docker's NAT rules. It depends on no other table and no daemon.
func standInTable() *nftables.Table {
	return &nftables.Table{Name: "libnetwork-docker-dns", Family: nftables.TableFamilyNetdev}
}

// queryPriority tags the packets that a container sends to the DNS port, so that they can be recognised after DNAT.
const queryPriority = 0x7ffa << 16

// standIn returns the layout of standInTable, for a Redirect to Docker's server. Its chain runs after NAT, so Docker's rules
// take precedence whenever they exist.
func (r Redirect) standIn() layout {
	ipv4 := etherType(unix.ETH_P_IP)
	// Our own queries have the server's address as their source, and may reuse its port once Docker has restarted.
	notOurs := all(meta(expr.MetaKeyPRIORITY, register1), differs(native(CheckedPriority)...))

	c := base(r.chain(), nftables.ChainHookIngress, nftables.ChainPriorityFilter, nftables.ChainTypeFilter)
	c.device = "lo"
	for _, s := range r.servers() {
		c.rules = append(c.rules,
			static("redirect queries to the port that Docker's DNS server listens on", ipv4, r.rewriteQuery(s), accept()),
			static("rewrite the source port of replies to the port that the client queried", ipv4, notOurs, r.rewriteReply(s), accept()))
	}
	return layout{table: standInTable(), chains: []chain{c}}
}

// statelessSteering is like [Intercept.steering], but needs no conntrack. Its last rules take the queries if a restarted
// engine has installed its NAT rules again, for new ports.
func (i Intercept) statelessSteering(engine Redirect) []rule {
	out := []rule{i.otherAddresses(), ownQueries()}
	for k, s := range i.servers() {
		out = append(out, static("divert queries from the engine's port to dnet's DNS server, if it is listening",
			isProtocol(byte(s.protocol)), destinationPort(register1), equals(port(engine.servers()[k].port)...), i.divert(s), accept()))
	}
	for _, s := range i.servers() {
		out = append(out, static("divert queries that a restarted engine has translated", meta(expr.MetaKeyPRIORITY, register1),
			equals(native(queryPriority)...), isProtocol(byte(s.protocol)), i.divert(s), noteEnginePort(s)))
	}
	return out
}

// statelessReplies returns the output rules that go with statelessSteering. They rewrite replies before conntrack, if
// something else turns that on, so that it sees the DNS port in both directions. A stateful firewall in the container would
// drop the replies otherwise.
func (i Intercept) statelessReplies(engine Redirect) []rule {
	const loopbackIndex = 1 // LOOPBACK_IFINDEX
	out := []rule{
		static("skip packets that leave the container", meta(expr.MetaKeyOIF, register1), differs(native(loopbackIndex)...), accept()),
		ownQueries(),
	}
	for _, s := range i.servers() {
		out = append(out, static("tag queries", i.to(s.protocol), setPriority(queryPriority), accept()))
	}

	out = append(out, static("send replies from the port that a restarted engine's NAT expects", i.expectedPort()))
	for _, s := range append(engine.servers(), i.servers()[0]) { // our TCP sockets have the engine's port
		out = append(out, static("send replies from the port that the client queried", i.rewriteReply(s), accept()))
	}
	return out
}

// IsStateless reports whether [Intercept.ReplaceNAT] has acted in the calling thread's namespace, where conntrack may then be off.
func IsStateless() (bool, error) {
	rules, err := dumpRules(standInTable(), "")
	return len(rules) > 0, ignoreAbsent(err)
}

// statelessEngine returns the stateless redirect to the engine's server in the calling thread's namespace. It returns nil if
// there is none, or if the engine's NAT rules override it.
func (i Intercept) statelessEngine() (*Redirect, error) {
	rules, err := dumpRules(standInTable(), "")
	if len(rules) == 0 {
		return nil, ignoreAbsent(err)
	}
	if overriding, err := dumpRules(dockerNAT(), chainDockerDNAT); len(overriding) > 0 || err != nil {
		return nil, err
	}

	// The ports are in the name of the rules' chain.
	const header = 4 // struct nfgenmsg
	attributes, err := netlink.UnmarshalAttributes(rules[0][min(header, len(rules[0])):])
	for _, a := range attributes {
		engine := Redirect{Address: i.Address, Port: i.Port}
		if _, err := fmt.Sscanf(unix.ByteSliceToString(a.Data), portsInName, &engine.UDP, &engine.TCP); a.Type == unix.NFTA_RULE_CHAIN && err == nil {
			return &engine, nil
		}
	}
	return nil, err
}

// ReplaceNAT replaces Docker's NAT rules for its DNS server in the calling thread's namespace, and reports whether it has. It
// leaves them if the namespace has other rules, which may depend on them or need conntrack anyway, or if the kernel cannot do
// without them. The caller must have applied a layout with tproxy. Afterwards it must delete the queries' conntrack entries,
// and call Apply again. No query is lost in any of these steps.
//
// See [Redirect.Apply] for closeSocket.
func (i Intercept) ReplaceNAT() (replaced bool, closeSocket func() error, err error) {
	closeSocket, err = update("replace the NAT rules of Docker's DNS server", func(s socket) error {
		tables, err := s.conn.ListTables()
		if err != nil || slices.ContainsFunc(tables, i.isOtherTable) {
			return err
		}
		rules, err := s.listRules(dockerNAT(), "")
		engine := i.parseDockerNAT(rules)
		if err != nil || engine == nil {
			return err
		}

		err = engine.standIn().sync(s, nil, nil)
		if errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.EAFNOSUPPORT) || errors.Is(err, unix.ENOENT) {
			return nil // the kernel lacks CONFIG_NF_TABLES_NETDEV
		} else if err != nil {
			return err
		}

		s.conn.DelTable(dockerNAT())
		err = s.conn.Flush()
		replaced = err == nil
		return err
	})
	return replaced, closeSocket, err
}

// isOtherTable reports whether a table may depend on Docker's NAT rules or on conntrack. A hold's table, with which every
// successor of a container starts, does neither.
func (i Intercept) isOtherTable(table *nftables.Table) bool {
	holds := HeldPorts{Table: HoldsTable}.layout().table

	return !slices.ContainsFunc([]*nftables.Table{dockerNAT(), standInTable(), i.layout().table, holds}, func(known *nftables.Table) bool {
		return table.Name == known.Name && table.Family == known.Family
	})
}

// parseDockerNAT returns the redirect that the rules of the table nat implement, or nil unless they are all of Docker's rules
// and no others.
func (i Intercept) parseDockerNAT(rules []nftrules.Rule) *Redirect {
	engine := Redirect{Address: i.Address, Port: i.Port}
	ports := map[netstate.Protocol]*uint16{netstate.UDP: &engine.UDP, netstate.TCP: &engine.TCP}
	for _, r := range rules {
		if protocol, to := parseDNAT(r); to != nil && ports[protocol] != nil && bytes.Equal(to.MinIP.To4(), i.Address.AsSlice()) {
			*ports[protocol] = to.MinPort
		}
	}

	if len(rules) != dockerRuleCount || engine.UDP == 0 || engine.TCP == 0 {
		return nil
	}
	return &engine
}

// parseDNAT returns the protocol and the target of a DNAT rule that iptables-nft has written. The target is nil for other rules.
func parseDNAT(r nftrules.Rule) (protocol netstate.Protocol, to *xt.NatRange) {
	for _, e := range r.Expressions {
		var comparison expr.Cmp
		var target expr.Target
		switch {
		case e.Name == "cmp" && expr.Unmarshal(unix.NFPROTO_IPV4, e.Data, &comparison) == nil && len(comparison.Data) == 1:
			protocol = netstate.Protocol(comparison.Data[0])
		case e.Name == "target" && expr.Unmarshal(unix.NFPROTO_IPV4, e.Data, &target) == nil && target.Name == "DNAT":
			switch info := target.Info.(type) {
			case *xt.NatRange:
				to = info
			case *xt.NatRange2:
				to = &info.NatRange
			}
		}
	}
	return protocol, to
}
