package kernel

import (
	"errors"
	"fmt"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/sysctl"
	"github.com/docker/libnetwork/internal/netstate"
)

// maxAlias is the maximum length of a link alias in bytes (IFALIASZ in include/uapi/linux/if.h, minus the NUL).
const maxAlias = 255

// validate checks a list of changes before any of them is applied. It rejects changes that the kernel would
// misinterpret, or would refuse halfway through the list.
func (h *host) validate(changes netstate.Changes) error {
	for _, c := range changes {
		if err := h.validateChange(c); err != nil {
			return changeError(c, cnm.E("", cnm.Invalid, err))
		}
	}
	return nil
}

func (h *host) validateChange(c netstate.Change) error {
	switch o := c.Object.(type) {
	case netstate.Link:
		return h.validateLink(c, o)
	case netstate.Addr:
		if !o.Prefix.IsValid() {
			return errors.New("the address is missing or has no prefix length")
		}
		return validateIndexed(c.Verb, o.Link)
	case netstate.Route:
		return validateRoute(c.Verb, o)
	case netstate.Neighbor:
		if !o.IP.IsValid() || (c.Verb == netstate.Add && o.MAC.IsZero()) {
			return errors.New("the IP or MAC address is missing")
		}
		if c.Namespace != "" {
			return errors.New("neighbours are managed only in the host's namespace")
		}
		return validateIndexed(c.Verb, o.Link)
	case netstate.Forward:
		return validateForward(c.Verb, o)
	case netstate.SAPair:
		return validateChannel(c.Namespace, o)
	case netstate.Table:
		return validateTable(c, o)
	case netstate.Limit:
		return validateLimit(c.Verb, o)
	case netstate.FastPath:
		return validateFastPath(c, o)
	case netstate.Intent:
		if c.Namespace != "" {
			return errors.New("the firewall is managed only in the host's namespace")
		}
		return validateIntent(c.Verb, o)
	case netstate.Sysctl:
		if c.Verb != netstate.Write {
			return fmt.Errorf("there is no verb %q for a sysctl", c.Verb)
		}
		return sysctl.Check(o.Key)
	}
	return errors.New("there is nothing to change")
}

func validateChannel(namespace string, c netstate.SAPair) error {
	if namespace != "" || !c.Local.Is4() || !c.Remote.Is4() {
		return errors.New("channels are the host's, and between IPv4 addresses")
	}
	return nil
}

func validateRoute(verb netstate.Verb, r netstate.Route) error {
	if !r.Destination.IsValid() {
		return errors.New("the destination is missing or has no prefix length")
	}
	if r.Gateway.IsValid() && r.Gateway.Is4() != r.Destination.Addr().Is4() {
		return errors.New("destination and gateway are of different families")
	}
	return validateIndexed(verb, r.Link)
}

func validateFastPath(c netstate.Change, f netstate.FastPath) error {
	if c.Namespace != "" {
		return errors.New("the fast path is managed only in the host's namespace")
	}
	if c.Verb == netstate.Update {
		return validateName(f.Link)
	}
	return validateIndexed(c.Verb, f.Link)
}

func validateForward(verb netstate.Verb, f netstate.Forward) error {
	if !f.Host.IsValid() && (verb == netstate.Add || f.MAC.IsZero()) {
		return errors.New("the host is missing")
	}
	return validateIndexed(verb, f.Link)
}

func validateLimit(verb netstate.Verb, l netstate.Limit) error {
	if verb == netstate.Add {
		if err := CheckLimit(l); err != nil {
			return err
		}
	}
	if l.Through != "" {
		if err := validateName(l.Through); err != nil {
			return err
		}
	}
	return validateIndexed(verb, l.Link)
}

func validateIndexed(verb netstate.Verb, link string) error {
	if verb != netstate.Add && verb != netstate.Remove {
		return fmt.Errorf("there is no verb %q for what is on a link", verb)
	}
	return validateName(link)
}

func (h *host) validateLink(c netstate.Change, link netstate.Link) error {
	switch c.Verb {
	case netstate.Create, netstate.Update, netstate.Delete:
		// The owner is stored in the link's alias. Without it, we could not tell which network or endpoint a link
		// belongs to.
		if link.Kind != netstate.Existing && (c.Owner == "" || len(h.mark)+len(c.Owner) > maxAlias) {
			return fmt.Errorf("owner %q: want 1 to %d bytes", c.Owner, maxAlias-len(h.mark))
		}
	case netstate.Raise:
	default:
		return fmt.Errorf("there is no verb %q for a link", c.Verb)
	}
	if link.Kind == netstate.Adopted && (link.Source == "" || (c.Namespace == "" && c.Verb != netstate.Delete)) {
		return errors.New("a link is adopted from the host, where it has a name, into another namespace")
	}
	for _, name := range []string{link.Name, link.Master, link.Peer.Name, link.Parent, link.Source} {
		if err := validateName(name); err != nil && (name != "" || link.Name == "") {
			return err
		}
	}
	if link.MTU < 0 {
		return fmt.Errorf("MTU %d: want 0, for the default, or more", link.MTU)
	}
	if c.Verb == netstate.Create {
		return CheckParented(link)
	}
	return nil
}

// validateName checks a link name by the kernel's rules (dev_valid_name in net/core/dev.c). It also rejects patterns
// such as "eth%d", which the kernel would expand.
func validateName(name string) error {
	if name == "" || len(name) >= unix.IFNAMSIZ || name == "." || name == ".." || strings.ContainsAny(name, "/:% \t\n\v\f\r\x00") {
		return fmt.Errorf("link name %q: want 1 to %d bytes without '/', ':', '%%' and blanks", name, unix.IFNAMSIZ-1)
	}
	return nil
}
