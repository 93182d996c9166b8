package configfile

import (
	"cmp"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// RoutedAddress is a floating address that a command moves to this host. See engine.RoutedAddress for the fields.
type RoutedAddress struct {
	Address string
	Command []string
	Timeout time.Duration
}

// ParseRouted parses and validates Dnet.Floating, and fills in the default timeouts. Errors are of kind Invalid.
func ParseRouted(given []RoutedAddress) (out []cnm.RoutedAddress, err error) {
	for _, r := range given {
		address, err := netip.ParseAddr(strings.TrimSpace(r.Address))
		if err != nil {
			return nil, cnm.E("", cnm.Invalid, fmt.Errorf("floating address %q: want one IP address without a prefix length, such as 203.0.113.10", r.Address))
		}
		out = append(out, cnm.RoutedAddress{Address: address, Command: r.Command, Timeout: cmp.Or(r.Timeout, cnm.DefaultRouteTimeout)})
	}
	return out, cnm.CheckRouted(out)
}
