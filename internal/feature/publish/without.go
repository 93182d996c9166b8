package publish

import (
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// without returns the port bindings in the "asked" list, minus the ports that the "others" list publishes. If only part
// of a port range is removed, the rest of the range is kept.
func without(asked, others []cnm.PortBinding) []cnm.PortBinding {
	out := slices.Clone(asked)
	for _, other := range others {
		var left []cnm.PortBinding
		for _, b := range out {
			left = append(left, subtract(b, other)...)
		}
		out = left
	}
	return out
}

// subtract returns the binding b without the ports that the other binding also publishes. The result is all of b,
// nothing, or the sub-ranges of b below and above the overlap.
func subtract(b, other cnm.PortBinding) []cnm.PortBinding {
	if b == other {
		return nil
	}
	first, last := int(b.Port), int(b.Port)+b.Count()-1
	from, to := max(first, int(other.Port)), min(last, int(other.Port)+other.Count()-1)
	fixed := b.HostPort != 0 && b.HostPortEnd == 0 && other.HostPort != 0 && other.HostPortEnd == 0
	same := b.Protocol == other.Protocol && b.IP == other.IP && b.HostIP == other.HostIP && b.HostPort-b.Port == other.HostPort-other.Port
	if !fixed || !same || from > to {
		return []cnm.PortBinding{b}
	}
	var out []cnm.PortBinding
	for _, part := range [][2]int{{first, from - 1}, {to + 1, last}} {
		if part[0] > part[1] {
			continue
		}
		piece := b
		piece.Port, piece.HostPort, piece.PortEnd = uint16(part[0]), b.HostPort+uint16(part[0]-first), 0
		if part[1] > part[0] {
			piece.PortEnd = uint16(part[1])
		}
		out = append(out, piece)
	}
	return out
}
