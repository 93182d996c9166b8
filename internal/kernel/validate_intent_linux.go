package kernel

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"github.com/docker/libnetwork/internal/netstate"
)

// validateIntent returns an error for a firewall rule that is ambiguous, or that no backend can implement.
func validateIntent(verb netstate.Verb, i netstate.Intent) error {
	if verb != netstate.Add && verb != netstate.Remove {
		return fmt.Errorf("there is no verb %q for an intent", verb)
	}
	if parsed, err := netstate.ParseIntent(i.String()); err != nil || parsed != i {
		return fmt.Errorf("%s: has fields that its kind does not use, or lacks some: %+v", i.Kind, i)
	}
	if i.IsEgress() {
		return validateEgress(i)
	}
	switch i.Kind {
	case netstate.Allow:
		return errors.Join(validateName(i.From), validateName(i.Link))
	case netstate.Trace, netstate.Inbound, netstate.Confine, netstate.Loopback, netstate.Separate, netstate.Guard, netstate.Bound, netstate.Encrypting,
		netstate.Meter, netstate.Relay, netstate.Isolate, netstate.ServeDHCP, netstate.Count:
		return validateName(i.Link)
	case netstate.Sender:
		return validateSender(i)
	case netstate.LocalGateway:
		if !strings.HasPrefix(i.Link, netstate.TunnelPrefix) { // its rules skip all other links
			return fmt.Errorf("the name of the tunnel %q does not begin with %q", i.Link, netstate.TunnelPrefix)
		}
		return errors.Join(validateName(i.Link), validateAddress(i.Source))
	case netstate.Tunneled:
		return nil
	case netstate.Admit:
		return validateAddress(i.Source)
	case netstate.Covered:
		return validateAddress(i.Target)
	case netstate.Hairpin:
		return errors.Join(validateName(i.Link), validatePrefix(i.Prefix))
	case netstate.Masquerade:
		if i.Source.IsValid() && i.Source.Is4() != i.Prefix.Addr().Is4() {
			return fmt.Errorf("the source %s is of another family than %s", i.Source, i.Prefix)
		}
		return validatePrefix(i.Prefix)
	case netstate.Publish:
		return validatePublish(i)
	case netstate.Restrict, netstate.Share, netstate.Permit, netstate.PermitPorts, netstate.AllowClients, netstate.AllowProxy:
		return validateRestriction(i)
	}
	return validatePorts(i)
}

func validateSender(i netstate.Intent) error {
	if i.MAC.IsZero() || i.Source.Zone() != "" || i.Source.Is4In6() {
		return fmt.Errorf("sender %s %s: want a MAC address and a plain IP address", i.MAC, i.Source)
	}
	return validateName(i.Link)
}

func validateRestriction(i netstate.Intent) error {
	switch {
	case i.Kind == netstate.Restrict, i.Kind == netstate.Share:
		return validateName(i.Link)
	case i.Kind == netstate.AllowClients, i.Kind == netstate.AllowProxy:
		return errors.Join(validatePorts(i), validatePrefix(i.Prefix))
	case i.Source.IsValid():
		return validateAddress(i.Source)
	case i.Kind == netstate.Permit:
		return validatePrefix(i.Prefix)
	}
	return nil
}

func validateAddress(address netip.Addr) error {
	if address.Zone() != "" || address.Is4In6() {
		return fmt.Errorf("address %s: is no plain one", address)
	}
	return nil
}

func validatePrefix(p netip.Prefix) error {
	if p != p.Masked() || p.Addr().Is4In6() {
		return fmt.Errorf("prefix %s: is not masked", p)
	}
	return nil
}

func validatePorts(i netstate.Intent) error {
	if i.Port == 0 || i.PortEnd < i.Port {
		return fmt.Errorf("ports %d to %d: want at least one, from 1 on", i.Port, i.PortEnd)
	}
	if !i.Target.IsValid() || i.Target.Zone() != "" || i.Target.Is4In6() {
		return fmt.Errorf("target %s: is no plain address", i.Target)
	}
	return nil
}

func validatePublish(i netstate.Intent) error {
	switch {
	case i.Host.Is4() != i.Target.Is4() || i.Host.Zone() != "":
		return fmt.Errorf("host address %s: want a plain one of the family of %s", i.Host, i.Target)
	case i.TargetPort == 0:
		return errors.New("the container's port is 0")
	case i.PortEnd != i.Port && i.TargetPort != i.Port:
		return fmt.Errorf("ports %d to %d: a range is mapped one to one, not to %d and so on", i.Port, i.PortEnd, i.TargetPort)
	}
	return validatePorts(i)
}
