package engine

import (
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
)

// Tap holds the settings of a container's tap device; see [WithTap].
type Tap struct {
	Owner int // the ID of the user who may attach to the tap; root always may
}

// WithTap lets a VM take the container's place. It adds a tap device, through which the container's namespace routes for
// the VM. The VM's connections come from the container's addresses, and all connections to those addresses go to the VM.
//
// Start the VM's monitor in the namespace, for example with [Container.Command], and give it the settings of
// [Container.Guest]. The option cannot be combined with [WithNamespace] or [AwaitNamespace].
func WithTap() ContainerOption {
	return func(draft *ContainerDraft) error {
		if draft.Sandbox.Tap == nil {
			draft.Sandbox.Tap = &Tap{}
		}
		return nil
	}
}

// WithTapOwner is like [WithTap], for a monitor that runs without privileges, as the user with the given ID.
func WithTapOwner(uid int) ContainerOption {
	return func(draft *ContainerDraft) error {
		draft.Sandbox.Tap = &Tap{Owner: uid}
		return nil
	}
}

// Guest holds the network settings of a VM. Its tap name, MAC address and IP addresses are the same in every container, so
// a snapshot of a VM can be restored in any of them.
type Guest struct {
	Tap                string       // the device in the container's namespace to which the monitor attaches
	MAC                MAC          // of the guest's interface
	MTU                int          // of the guest's interface: the lowest of the container's networks
	IPv4, IPv6         netip.Prefix // the guest's addresses; IPv6 is zero unless the container has an IPv6 address
	Gateway4, Gateway6 netip.Addr   // the next hops of the guest's default routes
	DNS                netip.Addr   // the guest's name server, which answers as the container's does
	KernelArg          string       // the "ip=" argument of Linux, with the IPv4 settings and the name of WithHostname
}

// Guest returns the settings for the container's VM. The error is Invalid if the container was added without [WithTap].
func (c *Container) Guest() (Guest, error) {
	g, err := c.impl.Guest()
	return Guest{
		Tap: g.Tap, MAC: MAC(g.MAC), MTU: g.MTU, IPv4: g.IPv4, IPv6: g.IPv6,
		Gateway4: g.Gateway4, Gateway6: g.Gateway6, DNS: g.DNS, KernelArg: g.KernelArg,
	}, err
}

func exportTap(r *cnm.Tap) *Tap {
	if r == nil {
		return nil
	}
	return new(Tap(*r))
}

func importTap(tap *Tap) *cnm.Tap {
	if tap == nil {
		return nil
	}
	return new(cnm.Tap(*tap))
}
