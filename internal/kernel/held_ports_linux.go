package kernel

import (
	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/netstate"
)

func (f *firewall) heldPorts(want netstate.Holds) nft.HeldPorts {
	return nft.HeldPorts{Table: f.table() + "-replacing", Holds: want, OnHost: true}
}

// setHolds writes or removes the host's table of held ports. It uses nftables with every firewall backend, and does nothing
// without one, because no port is published then.
func (f *firewall) setHolds(want netstate.Holds) error {
	if f.options.Backend == NoFirewall {
		return nil
	}

	return f.inside(func() error {
		closeSocket, err := f.heldPorts(want).Write()
		container{f.h}.closeLater(closeSocket)
		return err
	})
}

// hasHolds reports whether the kernel has the host's table of held ports.
func (f *firewall) hasHolds(want netstate.Holds) (present bool, err error) {
	if f.options.Backend == NoFirewall {
		return true, nil
	}

	err = f.inside(func() (err error) {
		present, err = f.heldPorts(want).Present()
		return err
	})
	return present, err
}
