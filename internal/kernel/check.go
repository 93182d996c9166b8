package kernel

import (
	"errors"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// CheckParented returns an error if a link's parent, mode, flag, VLAN ID or tunnel is invalid for its kind.
func CheckParented(link netstate.Link) error {
	var modes, flags []netstate.Mode
	switch link.Kind {
	case netstate.Macvlan:
		modes = []netstate.Mode{netstate.ModeBridge, netstate.ModePrivate, netstate.ModeVEPA, netstate.ModePassthru}
	case netstate.IPvlan:
		modes = []netstate.Mode{netstate.ModeL2, netstate.ModeL3, netstate.ModeL3S}
		flags = []netstate.Mode{netstate.ModeBridge, netstate.ModePrivate, netstate.ModeVEPA}
		if !link.MAC.IsZero() {
			return errors.New("an ipvlan link has the MAC address of its parent, and can have no other")
		}
	case netstate.VLAN:
		if link.VLANID < 1 || link.VLANID > 4094 {
			return fmt.Errorf("VLAN %d: want 1 to 4094", link.VLANID)
		}
	case netstate.VXLAN:
		return checkTunnel(link.Tunnel)
	default:
		if link.Parent != "" || link.Mode != "" || link.Flag != "" || link.VLANID != 0 {
			return fmt.Errorf("a link of kind %q cannot have a parent", link.Kind)
		}
		return nil
	}
	if link.Parent == "" {
		return errors.New("the parent is missing")
	}
	if !slices.Contains(append(modes, ""), link.Mode) || (link.Mode == "") != (modes == nil) {
		return fmt.Errorf("mode %q: want one of %q", link.Mode, modes)
	}
	if !slices.Contains(append(flags, ""), link.Flag) || (link.Flag == "") != (flags == nil) {
		return fmt.Errorf("flag %q: want one of %q", link.Flag, flags)
	}
	return nil
}

func checkTunnel(t netstate.Tunnel) error {
	if t.ID < 1 || t.ID > netstate.LastTunnelID || t.Port == 0 || !t.Local.IsValid() {
		return fmt.Errorf("tunnel %+v: want an id of 24 bits, a port and an address of this host", t)
	}
	return nil
}

// Upper bounds on the burst of a bandwidth limit.
const (
	// maxBurst is the maximum burst of a bandwidth limit, in bytes. The burst plus the queue size must fit the
	// kernel's 32-bit limit field.
	maxBurst = 1 << 30
	// maxSeconds is the maximum time that sending a burst may take at the limit's rate. The kernel stores that time
	// as a 32-bit count of 64 ns ticks.
	maxSeconds = 270
)

// CheckLimit returns an error if a bandwidth limit's rate or burst is out of range.
func CheckLimit(l netstate.Limit) error {
	switch {
	case l.Rate < netstate.LeastRate || l.Rate > netstate.MostRate || l.Rate%8 != 0:
		return fmt.Errorf("rate %d: want a multiple of 8, %d to %d bits per second", l.Rate, uint64(netstate.LeastRate), uint64(netstate.MostRate))
	case l.Burst == 0 || l.Burst > maxBurst || uint64(l.Burst)*8/l.Rate > maxSeconds:
		return fmt.Errorf("burst %d: want 1 to %d bytes, and no more than pass in %d seconds", l.Burst, maxBurst, maxSeconds)
	}
	return nil
}

// choiceError wraps an error about a value that the user chose, such as a parent link. Such an error makes sense to the
// user on its own, so [Choice] strips the context that callers have added to it.
type choiceError struct{ error }

// Unwrap returns the wrapped error.
func (e choiceError) Unwrap() error { return e.error }

// Choice shortens an error from Apply if its cause is a value that the user chose, such as a parent link. It strips the
// description of the failed kernel change, and returns only the cause. Other errors and nil are returned unchanged.
func Choice(err error) error {
	var choice choiceError
	if !errors.As(err, &choice) {
		return err
	}
	return cnm.E("", cnm.KindOf(err), choice.error)
}
