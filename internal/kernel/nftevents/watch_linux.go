package nftevents

import (
	"bytes"
	"context"
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/nlsocket"
)

const (
	// gather is how long a watcher collects events before it reports them together.
	gather = 15 * time.Millisecond
	// watchBuffer is the receive buffer size in bytes, enough for tens of thousands of events.
	watchBuffer = 16 << 20
)

// Watch starts a goroutine that watches the nf_tables events of the calling thread's network namespace. The goroutine
// calls notify after a relevant event, or after events were lost. A burst of events causes only one call.
//
// The "concerns" callback reports whether an event is relevant. The "own" parameter is the netlink port ID of a socket
// whose changes are ignored, or zero.
//
// When ctx ends, the goroutine calls the "done" callback and exits. If Watch returns an error, that callback is never
// called.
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

// Subscribe opens a socket for the nf_tables events of the calling thread's namespace, with a receive buffer of the
// given size in bytes. The "own" parameter is the port ID of a socket whose changes are left out, or zero.
func Subscribe(buffer int, own uint32) (*nlsocket.Socket, error) {
	socket, err := nlsocket.Subscribe(nlsocket.Subscription{Protocol: unix.NETLINK_NETFILTER, Groups: 1 << (unix.NFNLGRP_NFTABLES - 1), Buffer: buffer, Ignore: own})
	return socket, cnm.Wrap("nf_tables events", err)
}

// watch reads events and calls notify until the socket is closed.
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

// next reads a datagram and reports whether any of its events is relevant. Lost events count as relevant.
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

// Message is an nf_tables event.
type Message struct {
	// Kind is the message type, such as NFT_MSG_NEWTABLE, without the nfnetlink subsystem ID.
	Kind uint16
	// Sender is the netlink port ID of the socket that made the change.
	Sender uint32
	// Family is the table's family, such as NFPROTO_IPV4.
	Family     byte
	attributes []byte
}

// AttributeTable is the attribute with the table's name, in all messages that have one
// (include/uapi/linux/netfilter/nf_tables.h).
const AttributeTable = 1

// genericSize is the length of struct nfgenmsg, which stands before the attributes
// (include/uapi/linux/netfilter/nfnetlink.h).
const genericSize = 4

// Any reports whether the predicate returns true for any nf_tables message in a datagram.
func Any(data []byte, is func(Message) bool) (found bool) {
	_ = nlsocket.EachMessage(data, func(m nlsocket.Message) { // a malformed message does not match
		found = found || (len(m.Body) >= genericSize && is(Message{Kind: m.Type & 0xff, Sender: m.Sender, Family: m.Body[0], attributes: m.Body[genericSize:]}))
	})
	return found
}

// Mentions reports whether a text occurs in any attribute, as the name of a chain does in a rule that jumps to it.
func (m Message) Mentions(text string) bool { return bytes.Contains(m.attributes, []byte(text)) }

// Text returns the value of a string attribute; empty if there is none.
func (m Message) Text(attribute uint16) string { return nlsocket.Text(m.attributes, attribute) }
