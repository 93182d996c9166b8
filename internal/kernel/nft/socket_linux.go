package nft

import (
	"errors"
	"iter"
	"slices"

	"github.com/google/nftables"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/errno"
)

// socket leads to the packet filter of a namespace.
type socket struct {
	conn *nftables.Conn
	// raw is the one below conn, for what the library cannot ask.
	raw *netlink.Conn
	// portID is the socket's address, which notifications bear that it caused.
	portID uint32
}

func dial(options Options) (s socket, err error) {
	if s.raw, err = netlink.Dial(unix.NETLINK_NETFILTER, &netlink.Config{NetNS: options.Namespace}); err != nil {
		return s, errno.Wrap("nftables socket", err)
	}
	if err = s.prepare(); err == nil {
		// The library cannot be given a connection. So it gets a placeholder, which is overwritten before its first use.
		s.conn, err = nftables.New(nftables.AsLasting(),
			nftables.WithTestDial(func([]netlink.Message) ([]netlink.Message, error) { return nil, errors.ErrUnsupported }),
			nftables.WithSockOptions(func(conn *netlink.Conn) error {
				*conn = *netlink.NewConn(passthrough{s.raw}, s.portID)
				return nil
			}))
	}
	if err != nil {
		_ = s.raw.Close() // the error that matters is the other one
	}
	return s, errno.Wrap("nftables socket", err)
}

func (s *socket) prepare() error {
	raw, err := s.raw.SyscallConn()
	if err != nil {
		return err
	}
	controlErr := raw.Control(func(fd uintptr) {
		var address unix.Sockaddr
		if address, err = unix.Getsockname(int(fd)); err == nil {
			s.portID = address.(*unix.SockaddrNetlink).Pid
		}
	})
	return errors.Join(controlErr, err, s.raw.SetReadBuffer(socketBuffer), s.raw.SetWriteBuffer(socketBuffer))
}

// passthrough is a netlink.Socket that changes nothing but what the library cannot express: see [verbatim], [setOriginalZone] and [ownTraceTable].
type passthrough struct{ to *netlink.Conn }

func (p passthrough) Close() error { return cause(p.to.Close()) }

func (p passthrough) Send(m netlink.Message) error { return p.SendMessages([]netlink.Message{m}) }

func (p passthrough) SendMessages(messages []netlink.Message) error {
	for i := range messages {
		switch messages[i].Header.Type {
		case unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_NEWRULE:
			rewriteZone(&messages[i])
		case unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_NEWTABLE:
			ownTraceTable(&messages[i])
		case unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_NEWSET:
			if err := rewriteSet(&messages[i]); err != nil {
				return err
			}
		}
	}
	_, err := p.to.SendMessages(messages)
	return cause(err)
}

func rewriteSet(m *netlink.Message) error {
	const header = 4 // struct nfgenmsg
	attributes, err := netlink.UnmarshalAttributes(m.Data[header:])
	i := slices.IndexFunc(attributes, func(a netlink.Attribute) bool { return a.Type == unix.NFTA_SET_USERDATA })
	if i < 0 {
		return err
	}
	data, wrapped := unwrapUserData(attributes[i].Data)
	if !wrapped {
		return nil
	}
	attributes[i] = netlink.Attribute{Type: unix.NFTA_SET_USERDATA, Data: data}
	encoded, err := netlink.MarshalAttributes(attributes)
	m.Header.Length, m.Data = 0, slices.Concat(m.Data[:header], encoded)
	return err
}

func (p passthrough) Receive() ([]netlink.Message, error) {
	messages, err := p.to.Receive()
	for i := range messages {
		messages[i].Header.Flags &^= netlink.Multi // the reply is complete, and the caller must not wait for its end
	}
	return messages, cause(err)
}

func (p passthrough) ReceiveIter() iter.Seq2[netlink.Message, error] {
	return func(yield func(netlink.Message, error) bool) {
		messages, err := p.Receive()
		if err != nil {
			yield(netlink.Message{}, err)
		}
		for _, m := range messages {
			if !yield(m, nil) {
				return
			}
		}
	}
}

// cause removes the operation from an error, because the outer connection adds it again.
func cause(err error) error {
	if op := (*netlink.OpError)(nil); errors.As(err, &op) {
		return op.Err
	}
	return err
}
