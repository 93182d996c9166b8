package main

import (
	"errors"
	"syscall"

	"golang.zx2c4.com/wireguard/conn"
)

// fragmenting is a conn.Bind that can send datagrams larger than the path MTU, by sending them one at a time.
// wireguard-go passes a batch to the kernel as one GSO datagram, which the kernel refuses to fragment: it returns
// EMSGSIZE, or EINVAL in older versions.
type fragmenting struct{ conn.Bind }

// Send implements conn.Bind. The endpoint caches the local address and interface on which the peer's last packet
// arrived. If sending fails, Send retries without those cached values. They can be stale, because wireguard-go follows
// route changes only for its own Bind type.
func (b fragmenting) Send(packets [][]byte, to conn.Endpoint) error {
	err := b.send(packets, to)
	if err == nil {
		return nil
	}
	unpinned, parseErr := b.ParseEndpoint(to.DstToString())
	if parseErr != nil || errors.As(err, new(conn.ErrUDPGSODisabled)) { // ErrUDPGSODisabled needs no retry: wireguard-go has already resent without GSO
		return err
	}
	return b.send(packets, unpinned)
}

// send sends a batch, and falls back to one packet at a time if the kernel rejects its size. If the batch was partly
// sent, some packets are sent twice; the peer's replay filter drops the duplicates.
func (b fragmenting) send(packets [][]byte, to conn.Endpoint) error {
	err := b.Bind.Send(packets, to)
	if len(packets) == 1 || (!errors.Is(err, syscall.EMSGSIZE) && !errors.Is(err, syscall.EINVAL)) {
		return err
	}
	for i := range packets {
		if err := b.Bind.Send(packets[i:i+1], to); err != nil {
			return err
		}
	}
	return nil
}
