package nft

import (
	"encoding/binary"
	"net/netip"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/netstate"
)

// Sets and the chain that keep some of a published port's connections on the host at which they arrive. Only setMayStay
// belongs to the table's desired state, so a port stops keeping connections in the transaction that withdraws its last
// local backend.
const (
	setMayStay  = "maystay"  // the ports of netstate.Ingress.MayStay
	setArrivals = "arrivals" // counts the new connections to each address and port
	setStaying  = "staying"  // address, port and part of the connections that stay; its elements expire

	chainStay = "stay"

	// arrivalLife is how long a counter outlasts its last connection.
	arrivalLife = time.Minute
	// staySeed differs from slotSeed, so that the connections that do not stay are spread evenly over the slots.
	staySeed = 2
)

func (f family) arrivalsShape() setShape {
	return setShape{name: setArrivals, key: types(f.addressType(), nftables.TypeInetService), learned: unsized}
}

func (f family) stayingShape() setShape {
	return setShape{name: setStaying, key: types(f.addressType(), nftables.TypeInetService, typeNumber), learned: unsized}
}

func (f family) stayShapes() []setShape {
	return []setShape{{name: setMayStay, key: types(nftables.TypeInetService)}, f.arrivalsShape(), f.stayingShape()}
}

// enterStay returns the rule that leads to the chain [ingressLayout.stay]. It skips connections that conntrack picks up in
// mid-stream, as after the move of an address, because only their slot can lead to their backend.
func enterStay() rule {
	return static("count new connections, and keep some on this host",
		transport(), equals(byte(netstate.TCP)), synFlag(), destinationPort(register1), inSet(setMayStay), jump(chainStay))
}

// stay returns the chain that counts a new connection, and gives it to a local backend if its part stays on this host.
func (l ingressLayout) stay() chain {
	isTCP := all(transport(), equals(byte(netstate.TCP)))
	destination := all(l.address(l.destination, register1), destinationPort(l.afterAddress))
	source, length := l.loadClient(true)
	part := match{&expr.Hash{
		SourceRegister: clientRegister, DestRegister: unix.NFT_REG32_01 + l.bytes/4, Length: length,
		Modulus: netstate.StayParts, Seed: staySeed, Type: expr.HashTypeJenkins,
	}}

	return chain{name: chainStay, rules: []rule{
		static("count the connection", isTCP, destination, updateSet(setArrivals, arrivalLife, &expr.Counter{})),
		static("use a local backend while clients use all hosts", isTCP, source, destination, part, inSet(setStaying), l.mark.set(hereUnits), goTo(chainBack)),
	}}
}

// Staying reads the connection counts of the ingress tables, and sets which connections stay on this host. It has its own
// socket, so it does not wait for an [Ingress].
type Staying struct {
	socket
	table string
}

// OpenStaying opens a netlink socket in the namespace. It uses only the options Namespace and Table, which is Ingress.Table.
func OpenStaying(options Options) (*Staying, error) {
	opened, err := dial(options)
	if err != nil {
		return nil, err
	}
	return &Staying{opened, options.Table}, nil
}

// Count implements sys.Arrivals.
func (s *Staying) Count() (map[netip.AddrPort]uint64, error) {
	counts := make(map[netip.AddrPort]uint64)
	for _, f := range families() {
		found, err := s.conn.GetSetElements(f.arrivalsShape().set(f.tableNamed(s.table), 0))
		if err != nil {
			return nil, errno.Wrap("nftables: count the connections to published ports", err)
		}

		for _, e := range found {
			if e.Counter != nil && len(e.Key) > int(f.bytes)+1 {
				address, _ := netip.AddrFromSlice(e.Key[:f.bytes])
				counts[netip.AddrPortFrom(address, binary.BigEndian.Uint16(e.Key[f.bytes:]))] = e.Counter.Packets
			}
		}
	}
	return counts, nil
}

// Keep implements sys.Arrivals.
func (s *Staying) Keep(parts map[netip.AddrPort]int, lease time.Duration) error {
	const op = "nftables: keep connections to published ports on this host"
	for _, f := range families() {
		wanted := make(elements)
		for to, count := range parts {
			if to.Addr().BitLen() != 8*int(f.bytes) {
				continue
			}
			for part := range uint32(count) {
				wanted.add(nftables.SetElement{Timeout: lease}, [][]byte{to.Addr().AsSlice(), port(to.Port()), native(part)})
			}
		}

		set := f.stayingShape().set(f.tableNamed(s.table), 0)
		s.conn.FlushSet(set)
		if err := replace(s.conn, set, nil, wanted); err != nil {
			return errno.Wrap(op, err)
		}
	}
	return errno.Wrap(op, s.conn.Flush())
}

// Close closes the socket.
func (s *Staying) Close() error { return s.conn.CloseLasting() }
