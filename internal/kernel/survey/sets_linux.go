package survey

import (
	"errors"
	"sync"

	"github.com/google/nftables"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/netns"
)

// liveSet asks the kernel for single keys of a named set, as "nft get element" does. Such a set may be a blocklist, and the
// kernel's time for a dump grows with the square of its size. It opens a socket for each new key, because a Report is never
// closed.
type liveSet struct {
	// namespace is the path of the set's network namespace.
	namespace string
	table     *nftables.Table
	name      string

	mu      sync.Mutex
	answers map[string]bool
}

// has reports whether the set has a key, or an interval that contains it. It gives the same answer each time.
func (s *liveSet) has(key []byte) (bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if found, known := s.answers[string(key)]; known {
		return found, nil
	}

	found, err := s.ask(key)
	if err == nil {
		s.answers[string(key)] = found
	}
	return found, err
}

func (s *liveSet) ask(key []byte) (bool, error) {
	request, err := s.encodeRequest(key)
	if err != nil {
		return false, err
	}

	namespace, err := netns.Open(s.namespace)
	if err != nil {
		return false, err
	}
	defer namespace.Close() //nolint:errcheck // read only

	socket, err := netlink.Dial(unix.NETLINK_NETFILTER, &netlink.Config{NetNS: namespace.FD()})
	if err != nil {
		return false, err
	}
	defer socket.Close() //nolint:errcheck // read only

	if _, err = socket.Execute(request); errors.Is(err, unix.ENOENT) {
		return false, nil
	}
	return err == nil, err
}

func (s *liveSet) encodeRequest(key []byte) (netlink.Message, error) {
	value, err := netlink.MarshalAttributes([]netlink.Attribute{{Type: unix.NFTA_DATA_VALUE, Data: key}})
	for _, outer := range []uint16{unix.NFTA_SET_ELEM_KEY, unix.NFTA_LIST_ELEM} {
		if err == nil {
			value, err = netlink.MarshalAttributes([]netlink.Attribute{{Type: netlink.Nested | outer, Data: value}})
		}
	}

	encoder := netlink.NewAttributeEncoder()
	encoder.String(unix.NFTA_SET_ELEM_LIST_TABLE, s.table.Name)
	encoder.String(unix.NFTA_SET_ELEM_LIST_SET, s.name)
	encoder.Bytes(netlink.Nested|unix.NFTA_SET_ELEM_LIST_ELEMENTS, value)
	attributes, encodeErr := encoder.Encode()

	return netlink.Message{
		Header: netlink.Header{Type: unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_GETSETELEM, Flags: netlink.Request},
		Data:   append([]byte{byte(s.table.Family), unix.NFNETLINK_V0, 0, 0}, attributes...),
	}, errors.Join(err, encodeErr)
}
