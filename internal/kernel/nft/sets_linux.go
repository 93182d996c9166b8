package nft

import (
	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
)

// Names of the filter table's sets and maps, without the IP family suffix.
const (
	setPort        = "port"       // maps host address and port to container address and port
	setAnyPort     = "anyport"    // like setPort, for ports on all host addresses
	setRange       = "range"      // like setPort, for port ranges mapped one to one
	setOpen        = "open"       // container addresses and ports that accept inbound traffic
	setOpenRange   = "openrange"  // like setOpen, for port ranges
	setInbound     = "inbound"    // maps a bridge to the chain of its inbound policy
	setConfine     = "confine"    // bridges from which nothing is forwarded
	setPairs       = "pairs"      // maps a pair of links to the verdict for packets between them
	setLoopback    = "loopback"   // bridges that the host reaches from loopback addresses
	setHairpin     = "hairpin"    // subnets with their bridges
	setMasquerade  = "masquerade" // subnets that are masqueraded
	setSource      = "source"     // maps a subnet to its SNAT address
	ipv4, ipv6     = "4", "6"     // suffixes of the sets that are specific to a family
	interfaceBytes = 16           // size of a link name (IFNAMSIZ)
)

// setShape declares the name and types of a set or map.
type setShape struct {
	name     string
	key      []nftables.SetDatatype
	data     []nftables.SetDatatype // the value types of a map; empty for a set
	interval bool
	// learned is the maximum size of a dynamic set, whose elements are added by rules and later expire. It is zero for
	// other sets.
	learned uint32
	// untimed is set for a dynamic set whose elements have no timeout. The kernel instead removes an element when the
	// expression attached to it, such as "ct count", has nothing left to track.
	untimed bool
}

// unsized is a value of setShape.learned that gives the set no explicit size, so that the kernel allocates nothing in
// advance.
const unsized = 1<<32 - 1

// shapes returns the filter table's sets for both IP families.
func shapes() []setShape {
	proto, port, name := nftables.TypeInetProto, nftables.TypeInetService, nftables.TypeIFName
	all := []setShape{
		{name: setPairs, key: types(name, name), data: types(nftables.TypeVerdict)},
		{name: setLoopback, key: types(name)},
	}
	for _, suffix := range []string{ipv4, ipv6} {
		address := nftables.TypeIPAddr
		if suffix == ipv6 {
			address = nftables.TypeIP6Addr
		}
		all = append(all,
			setShape{name: setPort + suffix, key: types(proto, address, port), data: types(address, port)},
			setShape{name: setAnyPort + suffix, key: types(proto, port), data: types(address, port)},
			setShape{name: setRange + suffix, key: types(proto, address, port), data: types(address), interval: true},
			setShape{name: setOpen + suffix, key: types(proto, address, port)},
			setShape{name: setOpenRange + suffix, key: types(proto, address, port), interval: true},
			setShape{name: setInbound + suffix, key: types(name), data: types(nftables.TypeVerdict)},
			setShape{name: setConfine + suffix, key: types(name)},
			setShape{name: setHairpin + suffix, key: types(address, name), interval: true},
			setShape{name: setMasquerade + suffix, key: types(address), interval: true},
			setShape{name: setSource + suffix, key: types(address), data: types(address), interval: true},
		)
	}
	return all
}

func types(list ...nftables.SetDatatype) []nftables.SetDatatype { return list }

// set returns the nftables set for this shape in table. id identifies it within a batch.
func (s setShape) set(table *nftables.Table, id uint32) *nftables.Set {
	out := &nftables.Set{
		Table: table, ID: id, Name: s.name, KeyType: joined(s.key), Interval: s.interval,
		Concatenation: s.interval && len(s.key) > 1, IsMap: len(s.data) > 0,
		Dynamic: s.learned > 0, HasTimeout: s.learned > 0 && !s.untimed,
	}
	if s.learned != unsized {
		out.Size = s.learned
	}
	if out.IsMap {
		out.DataType = joined(s.data)
	}
	// Without this byte order, the nft program lists link names incorrectly.
	if s.key[0].Name == nftables.TypeIFName.Name && !s.interval {
		out.KeyByteOrder = binaryutil.NativeEndian
	}
	if declaration := s.typeof(); declaration != nil {
		out.Comment = verbatim + string(declaration)
	}
	return out
}

func joined(list []nftables.SetDatatype) nftables.SetDatatype {
	if len(list) == 1 {
		return list[0]
	}
	return nftables.MustConcatSetType(list...)
}
