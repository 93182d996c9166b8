package main

import (
	"errors"
	"syscall"

	"golang.zx2c4.com/wireguard/conn"
)

// fragmenting sends datagrams that exceed the path MTU. wireguard-go passes a batch to the kernel as one segmented
// datagram, which the kernel refuses to fragment: with EMSGSIZE, or EINVAL in older versions.
type fragmenting struct{ conn.Bind }

// Send implements conn.Bind. An endpoint remembers the local address and interface that the peer last sent to. wireguard-go
// follows route changes only for its own type of Bind, so these are ignored here once the kernel refuses them.
func (b fragmenting) Send(packets [][]byte, to conn.Endpoint) error {
	err := b.send(packets, to)
	if err == nil {
		return nil
	}
	unpinned, parseErr := b.ParseEndpoint(to.DstToString())
	if parseErr != nil || errors.As(err, new(conn.ErrUDPGSODisabled)) { // which reports a retry, not a failure
		return err
	}
	return b.send(packets, unpinned)
}

// send may repeat packets of a batch that was sent in part. The peer's replay filter drops these.
func (b fragmenting) send(packets [][]byte, to conn.Endpoint) error {
	err := b.Bind.Send(packets, to)
	if len(packets) == 1 || !errors.Is(err, syscall.EMSGSIZE) && !errors.Is(err, syscall.EINVAL) {
		return err
	}
	for i := range packets {
		if err := b.Bind.Send(packets[i:i+1], to); err != nil {
			return err
		}
	}
	return nil
}
