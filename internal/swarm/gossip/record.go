package gossip

import (
	"net/netip"
	"strings"
	"unicode"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/docker/libnetwork/internal/cnm"
)

// EndpointTable is the table of Endpoint records, keyed by endpoint ID.
const EndpointTable = "endpoint_table"

// Endpoint is the record that describes an endpoint to other nodes.
type Endpoint struct {
	// Name is the endpoint's name. It is empty for an anonymous endpoint.
	Name string
	// ServiceName, ServiceID and VirtualIP describe the endpoint's service, if it is a task.
	ServiceName, ServiceID string
	VirtualIP              netip.Addr
	// IP is the endpoint's address.
	IP netip.Addr
	// Aliases are additional names of the service, and TaskAliases of the endpoint itself.
	Aliases, TaskAliases []string
	// Disabled means that the endpoint receives none of its service's traffic.
	Disabled bool
	// Ports are the service's ingress ports, which every host publishes.
	Ports []cnm.TaskPort
	// Unmanaged is true if the endpoint is not one of the cluster manager's tasks. Receivers must then not infer from
	// this record that the endpoint's service exists.
	Unmanaged bool
}

// Protobuf field numbers of an endpoint record.
const (
	fieldName        = 1
	fieldServiceName = 2
	fieldServiceID   = 3
	fieldVirtualIP   = 4
	fieldIP          = 5
	fieldPorts       = 6
	fieldAliases     = 7
	fieldTaskAliases = 8
	fieldDisabled    = 9
	// fieldUnmanaged is this library's extension. Docker Engine ignores it as an unknown field.
	fieldUnmanaged = 1000
)

// Limits on records received from other nodes.
const (
	maxAliases    = 256
	maxNameLength = 255
)

// Marshal returns the record's protobuf encoding.
func (e Endpoint) Marshal() []byte {
	out := appendText(nil, fieldName, e.Name)
	out = appendText(out, fieldServiceName, e.ServiceName)
	out = appendText(out, fieldServiceID, e.ServiceID)
	out = appendText(out, fieldVirtualIP, addressText(e.VirtualIP))
	out = appendText(out, fieldIP, addressText(e.IP))
	for _, p := range e.Ports {
		out = appendText(out, fieldPorts, string(marshalPort(p)))
	}
	for _, alias := range e.Aliases {
		out = appendText(out, fieldAliases, alias)
	}
	for _, alias := range e.TaskAliases {
		out = appendText(out, fieldTaskAliases, alias)
	}
	if e.Disabled {
		out = appendNumber(out, fieldDisabled, 1)
	}
	if e.Unmanaged {
		out = appendNumber(out, fieldUnmanaged, 1)
	}
	return out
}

// appendNumber appends a varint field, unless value is zero.
func appendNumber(out []byte, number protowire.Number, value uint64) []byte {
	if value == 0 {
		return out
	}
	return protowire.AppendVarint(protowire.AppendTag(out, number, protowire.VarintType), value)
}

// appendText appends a string field, unless value is empty.
func appendText(out []byte, number protowire.Number, value string) []byte {
	if value == "" {
		return out
	}
	return protowire.AppendString(protowire.AppendTag(out, number, protowire.BytesType), value)
}

func addressText(address netip.Addr) string {
	if !address.IsValid() {
		return ""
	}
	return address.String()
}

// Unmarshal decodes an endpoint record, and returns Invalid if the encoding is malformed. Unusable field values are
// dropped, so that one bad field from another implementation does not discard the whole record.
func Unmarshal(wire []byte) (Endpoint, error) {
	var e Endpoint
	err := eachField(wire, func(number protowire.Number, text string, count uint64) {
		switch number {
		case fieldName:
			e.Name = nameFrom(text)
		case fieldServiceName:
			e.ServiceName = nameFrom(text)
		case fieldServiceID:
			e.ServiceID = nameFrom(text)
		case fieldVirtualIP:
			e.VirtualIP = addressFrom(text)
		case fieldIP:
			e.IP = addressFrom(text)
		case fieldPorts:
			e.Ports = appendPort(e.Ports, []byte(text))
		case fieldUnmanaged:
			e.Unmanaged = count != 0
		case fieldAliases:
			e.Aliases = appendName(e.Aliases, text)
		case fieldTaskAliases:
			e.TaskAliases = appendName(e.TaskAliases, text)
		case fieldDisabled:
			e.Disabled = count != 0
		}
	})
	if err != nil {
		return Endpoint{}, err
	}
	return e, nil
}

// eachField calls the callback take for each length-delimited or varint field of a protobuf message.
func eachField(wire []byte, take func(number protowire.Number, text string, count uint64)) error {
	for len(wire) > 0 {
		number, kind, n := protowire.ConsumeTag(wire)
		if n < 0 {
			return malformed(n)
		}
		wire = wire[n:]
		switch kind {
		case protowire.BytesType:
			var value []byte
			if value, n = protowire.ConsumeBytes(wire); n >= 0 {
				take(number, string(value), 0)
			}
		case protowire.VarintType:
			var value uint64
			if value, n = protowire.ConsumeVarint(wire); n >= 0 {
				take(number, "", value)
			}
		default:
			n = protowire.ConsumeFieldValue(number, kind, wire)
		}
		if n < 0 {
			return malformed(n)
		}
		wire = wire[n:]
	}
	return nil
}

func malformed(code int) error {
	return cnm.E("record of another node", cnm.Invalid, protowire.ParseError(code))
}

// addressFrom parses an address with an optional prefix length. It returns the zero Addr for anything else, such as the
// "<nil>" that Docker Engines write for no address.
func addressFrom(text string) netip.Addr {
	if prefix, err := netip.ParsePrefix(text); err == nil {
		return prefix.Addr().Unmap()
	}
	address, err := netip.ParseAddr(text)
	if err != nil || address.Zone() != "" {
		return netip.Addr{}
	}
	return address.Unmap()
}

// appendName appends text to list if it is a valid name and the list is not full.
func appendName(list []string, text string) []string {
	name := nameFrom(text)
	if name == "" || len(list) == maxAliases {
		return list
	}
	return append(list, name)
}

// nameFrom returns name, or "" if it is too long, is not valid UTF-8, or contains control characters, which would
// corrupt a log or a file.
func nameFrom(name string) string {
	odd := func(r rune) bool { return unicode.IsControl(r) || r == unicode.ReplacementChar }
	if len(name) > maxNameLength || strings.ContainsFunc(name, odd) {
		return ""
	}
	return name
}
