package main

import (
	"errors"
	"syscall"

	"golang.zx2c4.com/wireguard/conn"
)

// fragmenting sends datagrams that exceed the path MTU. wireguard-go passes a batch to the kernel as one segmented
// datagram, which the kernel refuses to fragment: with EMSGSIZE, or EINVAL in older versions.
type fragmenting struct{ conn.Bind }

// Send implements conn.Bind. The peer's replay filter drops what the first attempt has already sent.
func (b fragmenting) Send(packets [][]byte, to conn.Endpoint) error {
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
