package nft

import (
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

// Intercept diverts a container's DNS queries to our server. It is the variant of [Redirect] for a container whose
// engine, such as Docker, already DNATs the name server's address to the engine's own DNS server.
type Intercept struct {
	Redirect
	Mode netstate.RedirectMode
}

// layouts returns the alternative layouts for the table. The first is preferred. The second uses DNAT, and is the fallback
// for a kernel that has no tproxy or refuses rules that write into packets. engine is nil unless a stateless redirect has
// replaced the engine's NAT rules.
func (i Intercept) layouts(engine *Redirect) alternatives {
	filter, output, ports := nftables.ChainTypeFilter, nftables.ChainHookOutput, i.chain()
	translate := chain{
		name: "translate-" + ports, kind: nftables.ChainTypeNAT, hook: output, priority: priorityOffset(nftables.ChainPriorityNATDest, -10), rules: i.translation(),
	}
	if i.Mode == netstate.RedirectExclusive {
		guard := chain{name: "guard-" + ports, kind: filter, hook: nftables.ChainHookInput, priority: nftables.ChainPriorityFilter, rules: i.guard()}
		return alternatives{i.layout(append(i.rewriting(), guard)...), i.layout(translate, guard)}
	}
	if engine != nil {
		return alternatives{i.steer(i.statelessSteering(*engine), i.statelessReplies(*engine))}
	}

	translate.name, translate.rules = "ahead-"+translate.name, append([]rule{ownQueries()}, translate.rules...)
	return alternatives{i.steer(i.steering(), i.replies()), i.layout(translate)}
}

// steer returns a layout that uses tproxy. All such layouts have the same chains, so that one transaction leads from one to
// another.
func (i Intercept) steer(incoming, outgoing []rule) layout {
	l := i.layout(
		base("ahead-"+i.chain(), nftables.ChainHookPrerouting, nftables.ChainPriorityMangle, nftables.ChainTypeFilter, incoming...),
		base("replies-"+i.chain(), nftables.ChainHookOutput, nftables.ChainPriorityRaw, nftables.ChainTypeFilter, outgoing...))
	l.shapes = []setShape{{name: enginePorts, key: types(nftables.TypeInetService), data: types(nftables.TypeInetService), learned: unsized}}
	return l
}

// enginePorts is the name of a map from the source port of a recent UDP query to the port that the container engine's
// DNAT chose for it. The map is filled from packets, because the engine picks that port after the container has joined,
// and again when the engine restarts.
const enginePorts = "engine-ports"

// enginePortTime is how long an entry of enginePorts lasts. It is longer than clients wait for a reply, and shorter
// than the life of the query's conntrack entry (nf_conntrack_udp_timeout, 30 s).
const enginePortTime = 20 * time.Second

// ownQueries returns the rule that lets dnet's own DNS queries reach the container engine's DNS server. The rule
// recognises them by their packet priority. A container could forge that priority but would gain nothing, because the
// rule is installed only in containers that may query the engine's server anyway.
func ownQueries() rule {
	return static("accept queries that dnet forwards to the engine's DNS server", meta(expr.MetaKeyPRIORITY, register1), equals(native(CheckedPriority)...), accept())
}

// steering returns the tproxy rules that divert DNS queries to our DNS server. The rules run after the DNAT rule of the
// container engine, such as Docker. tproxy does nothing if no socket is listening, so the container engine's DNS server
// answers while ours is stopped.
func (i Intercept) steering() []rule {
	out := []rule{i.otherAddresses(), ownQueries()}
	for _, s := range i.servers() {
		out = append(out, static("divert queries to dnet's DNS server, if it is listening", isProtocol(byte(s.protocol)),
			match{&expr.Ct{Key: expr.CtKeyDIRECTION, Register: register1}}, equals(0),
			match{&expr.Ct{Key: expr.CtKeyPROTODST, Register: register1}}, equals(port(i.Port)...),
			i.divert(s), noteEnginePort(s)))
	}
	return out
}

func (i Intercept) otherAddresses() rule {
	v4 := families()[0]
	return static("accept packets to other addresses", v4.address(v4.destination, register1), differs(i.Address.AsSlice()...), accept())
}

// divert gives a packet to our server's socket. The rule ends here if there is no such socket.
func (i Intercept) divert(s server) match {
	return match{
		immediate(i.Address.AsSlice()), &expr.Immediate{Register: register2, Data: port(s.port)},
		&expr.TProxy{Family: unix.NFPROTO_IPV4, RegAddr: register1, RegPort: register2},
	}
}

// noteEnginePort adds a UDP query's ports to enginePorts.
func noteEnginePort(s server) match {
	if s.protocol != netstate.UDP {
		return nil
	}
	return match{
		transportPort(offsetSourcePort), &expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: offsetDestinationPort, Len: 2, DestRegister: register2},
		&expr.Dynset{SetName: enginePorts, Operation: unix.NFT_DYNSET_OP_UPDATE, SrcRegKey: register1, SrcRegData: register2, Timeout: enginePortTime},
	}
}

// replies returns the rules that rewrite the source port of our DNS server's UDP replies. A reply gets the port of the
// container engine's server, so that conntrack takes it for the reply to the query and undoes the engine's DNAT. A
// stateful firewall in the container would drop any other. If that port is no longer known, the reply bypasses
// conntrack.
//
// TCP needs no such rules, because an accepted socket keeps the port that the engine's DNAT chose.
func (i Intercept) replies() []rule {
	return []rule{
		static("send replies from the port that conntrack expects", i.expectedPort(), accept()),
		static("send late replies from the port that the client queried", i.from(i.servers()[0]),
			match{&expr.Notrack{}, immediate(port(i.Port)), writePort(offsetSourcePort, offsetChecksumUDP)}),
	}
}

// expectedPort gives our server's UDP reply the source port that enginePorts has for its client. The rule ends here if there
// is none.
func (i Intercept) expectedPort() match {
	return all(i.from(i.servers()[0]), match{
		transportPort(offsetDestinationPort), &expr.Lookup{SetName: enginePorts, SourceRegister: register1, DestRegister: register1, IsDestRegSet: true},
		writePort(offsetSourcePort, offsetChecksumUDP),
	})
}

// guard returns the rules that block queries to the container engine's DNS server, because such queries would bypass
// egress policies. The rules make no exception for dnet's own queries. A container with CAP_NET_RAW could forge any
// address, mark or priority on which an exception relied.
func (i Intercept) guard() []rule {
	out := []rule{i.otherAddresses()}
	for _, s := range i.servers() {
		out = append(out, static("accept queries to dnet's DNS server", isProtocol(byte(s.protocol)), destinationPort(register1), equals(port(s.port)...), accept()))
	}
	return append(out, static("drop queries to the engine's DNS server, which would bypass egress policies", drop()))
}

// Apply writes the table in the calling thread's namespace, unless it is already correct. See [Redirect.Apply] for the
// results. Apply also sets dnat when it deletes the table, because flows may remain from a DNAT rule.
func (i Intercept) Apply() (dnat bool, closeSocket func() error, err error) {
	engine, err := i.statelessEngine()
	if err != nil {
		return false, nil, err
	}
	if i.Mode != netstate.RedirectOff || engine != nil { // a firewall in the namespace needs statelessReplies in every mode
		return i.layouts(engine).apply("redirect " + i.Address.String())
	}

	if off, err := i.Present(true); off || err != nil {
		return false, nil, err
	}
	closeSocket, err = update("remove the redirect of "+i.Address.String(), i.layout().remove)
	return err == nil, closeSocket, err
}

// Present reports whether the calling thread's namespace is already in the state that Apply would create. For deep, see
// [Redirect.Present].
func (i Intercept) Present(deep bool) (bool, error) {
	engine, err := i.statelessEngine()
	if err != nil {
		return false, err
	}
	if i.Mode != netstate.RedirectOff || engine != nil {
		return i.layouts(engine).present(deep)
	}

	return query("look for a redirect", func(s socket) (bool, error) {
		if rules, err := s.listRules(i.layout().table, ""); len(rules) == 0 {
			return err == nil, err
		}
		// With the redirect off, there should be no table. Accept a leftover table of tproxy rules anyway. Those rules
		// do nothing once our DNS sockets are closed, and deleting them would slow down stopping a container.
		return i.layouts(nil)[0].holds(s, nil, false)
	})
}
