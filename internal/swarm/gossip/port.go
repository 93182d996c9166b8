package gossip

import (
	"math"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/docker/libnetwork/internal/cnm"
)

// Protobuf field numbers of a published port.
const (
	fieldPortName      = 1
	fieldPortProtocol  = 2
	fieldPortTarget    = 3
	fieldPortPublished = 4
)

// protocols returns the IANA numbers of TCP, UDP and SCTP. A record encodes a protocol as its index in this list.
func protocols() []uint8 { return []uint8{6, 17, 132} }

func marshalPort(p cnm.TaskPort) []byte {
	out := appendText(nil, fieldPortName, p.Name)
	out = appendNumber(out, fieldPortProtocol, uint64(slices.Index(protocols(), p.Protocol)))
	out = appendNumber(out, fieldPortTarget, uint64(p.Target))
	return appendNumber(out, fieldPortPublished, uint64(p.Published))
}

// appendPort decodes a published port and appends it to list, unless it is malformed.
func appendPort(list []cnm.TaskPort, wire []byte) []cnm.TaskPort {
	var name string
	var protocol, target, published uint64
	err := eachField(wire, func(number protowire.Number, text string, count uint64) {
		switch number {
		case fieldPortName:
			name = nameFrom(text)
		case fieldPortProtocol:
			protocol = count
		case fieldPortTarget:
			target = count
		case fieldPortPublished:
			published = count
		}
	})
	if err != nil || protocol >= uint64(len(protocols())) || min(target, published) == 0 || max(target, published) > math.MaxUint16 {
		return list
	}
	return append(list, cnm.TaskPort{Name: name, Protocol: protocols()[protocol], Target: uint16(target), Published: uint16(published)})
}
