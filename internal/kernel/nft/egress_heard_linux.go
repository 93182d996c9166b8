package nft

import (
	"bytes"
	"encoding/binary"
	"errors"
	"net/netip"
	"slices"

	"github.com/google/nftables"

	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/netstate"
)

// ForgetHeard deletes the flows that chainHears has recorded for the bridge ports, if the filter selects their remote end. That
// chain cannot tell a neighbour's reply from its request, so a reply would otherwise keep the container's own flow open. A flow
// that the neighbour has opened resumes with its next packet.
//
// TCP flows are kept, because their sockets are reset instead.
func (f *Filter) ForgetHeard(links []string, isDenied netstate.DestinationFilter) error {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.filled[f.sets[setConfined].Table] == 0 {
		return nil
	}

	var errs []error
	for _, family := range families() {
		for _, name := range []string{setHeard, setHeardBare} {
			errs = append(errs, f.deleteFlows(f.sets[name+family.suffix], func(key []byte) bool {
				link, protocol, remote := family.parseFlow(key)
				return protocol != netstate.TCP && slices.Contains(links, link) && isDenied(protocol, remote)
			}))
		}
	}

	return errno.Wrap("nftables: forget flows", errors.Join(errs...))
}

// deleteFlows deletes the elements of a set of flows whose keys the function selects.
func (f *Filter) deleteFlows(set *nftables.Set, isSelected func(key []byte) bool) error {
	all, err := f.conn.GetSetElements(set)
	if err != nil {
		return err
	}

	var selected []nftables.SetElement
	for _, e := range all {
		if isSelected(e.Key) {
			selected = append(selected, nftables.SetElement{Key: e.Key, Timeout: answerTime})
		}
	}

	for some := range slices.Chunk(selected, portsPerBatch) {
		// Add them first, because deleting an element that has just expired would fail the batch.
		if err := errors.Join(f.conn.SetAddElements(set, some), f.conn.SetDeleteElements(set, some), f.conn.Flush()); err != nil {
			return err
		}
	}

	return nil
}

// parseFlow reads a key that [family.conversation] or [family.portless] has loaded. In the latter, the port is zero.
func (f family) parseFlow(key []byte) (link string, protocol netstate.Protocol, remote netip.AddrPort) {
	address, _ := netip.AddrFromSlice(key[interfaceBytes : interfaceBytes+f.bytes])
	rest := key[interfaceBytes+f.bytes:]

	var remotePort uint16
	if len(rest) > 4 { // each field fills a multiple of four bytes
		remotePort = binary.BigEndian.Uint16(rest[4:])
	}

	return string(bytes.TrimRight(key[:interfaceBytes], "\x00")), netstate.Protocol(rest[0]), netip.AddrPortFrom(address, remotePort)
}
