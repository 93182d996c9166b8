package rtnl

import "github.com/docker/libnetwork/internal/kernel/nlsocket"

// attribute is one rtattr of a reply.
type attribute struct {
	kind  uint16 // without flags
	value []byte
}

// usualAttributes is the initial capacity for parsed attributes, enough for a typical address, route or neighbour.
const usualAttributes = 12

// parseAttributes returns the attributes that follow a message's fixed header.
func parseAttributes(data []byte) ([]attribute, error) {
	out := make([]attribute, 0, usualAttributes)
	err := nlsocket.EachAttribute(data, func(kind uint16, value []byte) error {
		out = append(out, attribute{kind, value})
		return nil
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}
