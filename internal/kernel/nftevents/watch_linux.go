package nftevents

import (
	"context"
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/nlsocket"
)

const (
	// gather is how long a watcher gathers changes before it reports them at once.
	gather = 15 * time.Millisecond
	// watchBuffer is what a few ten thousand events need, in bytes.
	watchBuffer = 16 << 20
)

// Watch calls notify, from one goroutine, after a change that concerns it, or when some
// were lost, and bursts once. Changes by the socket with the netlink address own are left out;
// zero is no socket. It ends, and done is called, when ctx is done. It must be called on a
// thread in the namespace. If it returns an error, done is not called.
func Watch(ctx context.Context, own uint32, concerns func(Message) bool, notify, done func()) error {
	subscribed, err := Subscribe(watchBuffer, own)
	if err != nil {
		return err
	}
	socket := subscribed.File()
	stop := context.AfterFunc(ctx, func() { _ = socket.Close() })
	go func() {
		defer done()
		watch(socket, concerns, notify)
		if stop() {
			_ = socket.Close()
		}
	}()
	return nil
}

// Subscribe opens a socket for the events in the namespace of the calling thread, except those that the socket with the port ID own
// causes; zero is no socket. The buffer is in bytes.
func Subscribe(buffer int, own uint32) (*nlsocket.Socket, error) {
	socket, err := nlsocket.Subscribe(nlsocket.Subscription{Protocol: unix.NETLINK_NETFILTER, Groups: 1 << (unix.NFNLGRP_NFTABLES - 1), Buffer: buffer, Ignore: own})
	return socket, cnm.Wrap("nf_tables events", err)
}

// watch ends when the socket is closed.
func watch(socket *os.File, concerns func(Message) bool, notify func()) {
	buffer := make([]byte, 64<<10)
	for {
		concerned, err := next(socket, buffer, concerns)
		if err != nil {
			return
		}
		if !concerned {
			continue
		}
		if socket.SetReadDeadline(time.Now().Add(gather)) != nil {
			return
		}
		for err == nil {
			_, err = next(socket, buffer, concerns)
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) || socket.SetReadDeadline(time.Time{}) != nil {
			return
		}
		notify()
	}
}

// next reads a datagram. If some were lost, they may have been of concern.
func next(socket *os.File, buffer []byte, concerns func(Message) bool) (concerned bool, err error) {
	n, err := socket.Read(buffer)
	if errors.Is(err, unix.ENOBUFS) {
		return true, nil
	}
	if err != nil {
		return false, err
	}
	return Any(buffer[:n], concerns), nil
}

// Message is one event.
type Message struct {
	// Kind is NFT_MSG_NEWTABLE and so on, without the subsystem.
	Kind uint16
	// Sender is the netlink address of the process that caused it.
	Sender uint32
	// Family is that of the table (NFPROTO_IPV4 and so on).
	Family     byte
	attributes []byte
}

// AttributeTable is the name of the table, in messages of all kinds that have one
// (include/uapi/linux/netfilter/nf_tables.h).
const AttributeTable = 1

// genericSize is the length of struct nfgenmsg, which stands before the attributes
// (include/uapi/linux/netfilter/nfnetlink.h).
const genericSize = 4

// Any reports whether one of the messages in a datagram satisfies the function.
func Any(data []byte, is func(Message) bool) (found bool) {
	_ = nlsocket.EachMessage(data, func(m nlsocket.Message) { // a malformed message satisfies nothing
		found = found || len(m.Body) >= genericSize && is(Message{Kind: m.Type & 0xff, Sender: m.Sender, Family: m.Body[0], attributes: m.Body[genericSize:]})
	})
	return found
}

// Text returns the value of a string attribute; empty if there is none.
func (m Message) Text(attribute uint16) string { return nlsocket.Text(m.attributes, attribute) }
