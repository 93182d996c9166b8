package nft

import (
	"encoding/binary"
	"fmt"
	"net/netip"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/docker/libnetwork/internal/netstate"
)

// element is an nftables set element, with the name of its set. A [netstate.Intent] becomes one or more elements.
type element struct {
	set  string
	item nftables.SetElement
	// end is the first address past an interval. It is used only in interval sets whose key is a single address. Sets
	// with concatenated keys use item.KeyEnd instead.
	end []byte
}

// policyChain returns the name of the chain that applies an inbound policy to packets for a bridge.
func policyChain(policy netstate.Policy) string { return "inbound-" + string(policy) }

// elementsOf returns the set elements that implement a firewall rule, which must have been validated.
func elementsOf(i netstate.Intent) ([]element, error) {
	if i.Restricts() {
		return restriction(i), nil
	}
	if i.IsEgress() {
		return egressElements(i), nil
	}
	if i.Kind == netstate.Tunneled {
		return tunnelElements(i), nil
	}
	if isLocalGateway(i) {
		return localGatewayElements(i), nil
	}
	e, err := elementOf(i)
	switch {
	case i.Kind == netstate.Bound, i.Kind == netstate.Encrypting:
		return []element{e, verdictElement(setLinks, e.item.Key, expr.VerdictDrop, "")}, err
	case i.Kind == netstate.Guard:
		return []element{e, verdictElement(setLinks, e.item.Key, expr.VerdictJump, chainSpoofed)}, err
	case i.Kind == netstate.Sender && i.Is6():
		return []element{e, {set: setTarget, item: e.item}}, err
	}
	return []element{e}, err
}

// verdictElement returns an element of a verdict map.
func verdictElement(set string, key []byte, verdict expr.VerdictKind, chain string) element {
	return element{set: set, item: nftables.SetElement{Key: key, VerdictData: &expr.Verdict{Kind: verdict, Chain: chain}}}
}

func elementOf(i netstate.Intent) (element, error) {
	suffix := ipv4
	if i.Is6() {
		suffix = ipv6
	}
	e := element{}
	switch i.Kind {
	case netstate.Inbound:
		e = verdictElement(setInbound+suffix, linkName(i.Link), expr.VerdictGoto, policyChain(i.Policy))
	case netstate.Confine:
		e.set, e.item.Key = setConfine+suffix, linkName(i.Link)
	case netstate.Allow:
		e = verdictElement(setPairs, join(linkName(i.From), linkName(i.Link)), expr.VerdictAccept, "")
	case netstate.Separate:
		e = verdictElement(setPairs, join(linkName(i.Link), linkName(i.Link)), expr.VerdictDrop, "")
	case netstate.Relay:
		e.set, e.item.Key = setRelay, join(linkName(i.Link), linkName(i.Link))
	case netstate.Loopback:
		e.set, e.item.Key = setLoopback, linkName(i.Link)
	case netstate.Hairpin:
		e.set = setHairpin + suffix
		e.item.Key = join(i.Prefix.Masked().Addr().AsSlice(), linkName(i.Link))
		e.item.KeyEnd = join(last(i.Prefix).AsSlice(), linkName(i.Link))
	case netstate.Masquerade:
		e.set, e.item.Key = setMasquerade+suffix, i.Prefix.Masked().Addr().AsSlice()
		if i.Source.IsValid() {
			e.set, e.item.Val = setSource+suffix, i.Source.AsSlice()
		}
		if behind := last(i.Prefix).Next(); behind.IsValid() {
			e.end = behind.AsSlice()
		}
	case netstate.Isolate:
		e.set, e.item.Key = setIsolate, linkName(i.Link)
	case netstate.Guard, netstate.Bound, netstate.Encrypting, netstate.Meter, netstate.ServeDHCP:
		e.set, e.item.Key = string(i.Kind), linkName(i.Link) // these sets have the same name as the rule's Kind
	case netstate.Sender:
		e.set, e.item.Key = setSender+suffix, join(linkName(i.Link), i.MAC[:], i.Source.AsSlice())
	case netstate.Count:
		e.set, e.item.Key, e.item.Val = setAccounts, join(linkName(i.Link), i.MAC[:]), native(i.Account)
	case netstate.Admit:
		e.set, e.item.Key = setAdmit+suffix, join(i.Source.AsSlice(), tunnelID(i.TunnelID))
	case netstate.Publish:
		e.publish(i, suffix)
	case netstate.Open:
		e.open(i, suffix)
	default:
		return element{}, fmt.Errorf("there is no kind %q", i.Kind)
	}
	return e, nil
}

func (e *element) open(i netstate.Intent, suffix string) {
	e.set, e.item.Key = setOpen+suffix, join(number(i.Protocol), i.Target.AsSlice(), port(i.Port))
	if i.PortEnd != i.Port {
		e.set, e.item.KeyEnd = setOpenRange+suffix, join(number(i.Protocol), i.Target.AsSlice(), port(i.PortEnd))
	}
}

func (e *element) publish(i netstate.Intent, suffix string) {
	if i.PortEnd != i.Port {
		first, end := i.Host, i.Host
		if i.Wildcard() {
			end = last(netip.PrefixFrom(first, 0))
		}
		e.set, e.item.Val = setRange+suffix, i.Target.AsSlice()
		e.item.Key = join(number(i.Protocol), first.AsSlice(), port(i.Port))
		e.item.KeyEnd = join(number(i.Protocol), end.AsSlice(), port(i.PortEnd))
		return
	}
	e.item.Val = join(i.Target.AsSlice(), port(i.TargetPort))
	e.set, e.item.Key = setPort+suffix, join(number(i.Protocol), i.Host.AsSlice(), port(i.Port))
	if i.Wildcard() {
		e.set, e.item.Key = setAnyPort+suffix, join(number(i.Protocol), port(i.Port))
	}
}

// items converts the element to the nftables library's form, in which an interval's end is a second element.
func (e element) items(comment string) []nftables.SetElement {
	item := e.item
	item.Comment = comment
	if e.end == nil {
		return []nftables.SetElement{item}
	}
	return []nftables.SetElement{item, {Key: e.end, IntervalEnd: true}}
}

// join concatenates key fields as the kernel lays them out in registers, padding each to a multiple of 4 bytes.
func join(fields ...[]byte) []byte {
	var out []byte
	for _, f := range fields {
		out = append(out, f...)
		for len(out)%4 != 0 {
			out = append(out, 0)
		}
	}
	return out
}

func linkName(name string) []byte {
	return append([]byte(name), make([]byte, interfaceBytes-len(name))...)
}

func number(p netstate.Protocol) []byte { return []byte{byte(p)} }

// tunnelID encodes a VNI as the 24 bits in a VXLAN header.
func tunnelID(id int) []byte { return []byte{byte(id >> 16), byte(id >> 8), byte(id)} }

func port(p uint16) []byte { return binary.BigEndian.AppendUint16(nil, p) }

// last returns the highest address of a prefix.
func last(p netip.Prefix) netip.Addr {
	bytes := p.Masked().Addr().AsSlice()
	for bit := p.Bits(); bit < len(bytes)*8; bit++ {
		bytes[bit/8] |= 0x80 >> (bit % 8)
	}
	address, _ := netip.AddrFromSlice(bytes)
	return address
}
