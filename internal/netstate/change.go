package netstate

import (
	"fmt"
	"strings"
)

// Verb says what a change does to its object.
type Verb string

// Verbs, and the objects they apply to. Each is idempotent, so a partially applied list of changes can be reapplied or
// reversed.
const (
	// Create creates a Link with all its settings, leaves it down, and marks it as ours by storing Change.Owner in its
	// alias. A Veth's peer is created with it, without a mark. If a link of that name exists with the same mark, it is
	// updated instead. Any other existing link is an error, unless Link.Adopt is set.
	Create Verb = "create"
	// Update sets the MAC, MTU and Master of an existing Link, and marks it as belonging to Change.Owner. Unset fields
	// are left unchanged. For a FastPath it sets TCPOnly and Direct, and adds a gateway's MAC.
	Update Verb = "update"
	// Raise brings a Link up. For a VLAN, it also brings up the Parent. Raise first checks that the link can support the
	// child links that Link.Carries describes.
	Raise Verb = "raise"
	// Delete removes a Link that is marked as belonging to Change.Owner. A missing link is not an error, and a link
	// without that mark is left alone.
	Delete Verb = "delete"
	// Add installs an Addr, Route, Neighbor, Forward, Channel, Limit, FastPath or Intent, replacing an existing one
	// that differs.
	Add Verb = "add"
	// Remove deletes an Addr, Route, Neighbor, Forward, Channel, Limit, FastPath or Intent that we installed. A missing
	// one is not an error.
	Remove Verb = "remove"
	// Write sets a Sysctl.
	Write Verb = "write"
)

// Object is what a change is about: a [Link], [Addr], [Route], [Neighbor], [Forward], [SAPair],
// [Limit], [FastPath], [Sysctl], [Intent] or [Table].
type Object interface {
	fmt.Stringer
	object()
}

func (Link) object()     {}
func (Addr) object()     {}
func (Route) object()    {}
func (Neighbor) object() {}
func (Forward) object()  {}
func (Limit) object()    {}
func (Sysctl) object()   {}

// Change is one operation on a kernel object in a namespace.
type Change struct {
	Verb      Verb
	Owner     string
	Namespace string // empty means the host
	Object    Object
	// NoWait lets a link's deletion finish in the background. It is set only if nothing needs the link to be gone, and
	// nothing reuses the link's name.
	NoWait bool
	// Cause describes the difference in the kernel that made the change necessary. For an Update it names the link
	// attributes that differ, and for a Write it gives the unwanted value that was found. It is empty if unknown.
	Cause string
	// Was is the previous Table, in an Add change that replaces a table. It is nil if the previous table is not known.
	Was Table
}

// String returns the change on one line, as in
// "host: add addr 172.18.0.1/16 dev br-1".
func (c Change) String() string {
	namespace := c.Namespace
	if namespace == "" {
		namespace = "host"
	}
	return fmt.Sprintf("%s: %s %s", namespace, c.Verb, c.Object)
}

// Changes is an ordered list of steps.
type Changes []Change

// String returns one change per line.
func (cs Changes) String() string {
	var b strings.Builder
	for _, c := range cs {
		b.WriteString(c.String())
		b.WriteByte('\n')
	}
	return b.String()
}

// String returns the link as "link NAME KIND ...".
func (l Link) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "link %s %s", l.Name, l.Kind)
	if l.Peer != (Peer{}) {
		namespace := l.Peer.Namespace
		if namespace == "" {
			namespace = "host"
		}
		fmt.Fprintf(&b, " peer %s in %s", l.Peer.Name, namespace)
	}
	if l.Parent != "" {
		fmt.Fprintf(&b, " parent %s", l.Parent)
	}
	if l.Source != "" {
		fmt.Fprintf(&b, " from %s", l.Source)
	}
	if l.VLANID != 0 {
		fmt.Fprintf(&b, " id %d", l.VLANID)
	}
	if l.Tunnel != (Tunnel{}) {
		fmt.Fprintf(&b, " id %d port %d local %s", l.Tunnel.ID, l.Tunnel.Port, l.Tunnel.Local)
		if l.Tunnel.Channel {
			b.WriteString(" by channels")
		}
	}
	if l.Mode != "" {
		fmt.Fprintf(&b, " mode %s", l.Mode)
	}
	if l.Flag != "" {
		fmt.Fprintf(&b, " flag %s", l.Flag)
	}
	if l.Master != "" {
		fmt.Fprintf(&b, " master %s", l.Master)
	}
	if !l.MAC.IsZero() {
		fmt.Fprintf(&b, " mac %s", l.MAC)
	}
	if l.MTU != 0 {
		fmt.Fprintf(&b, " mtu %d", l.MTU)
	}
	if l.Isolated {
		b.WriteString(" isolated")
	}
	if l.Hairpin {
		b.WriteString(" hairpin")
	}
	if l.NoIPv6 {
		b.WriteString(" noipv6")
	}
	if l.Adopt {
		b.WriteString(" adopt")
	}
	if l.Handover {
		b.WriteString(" handover")
	}
	if l.Carries != (Load{}) {
		fmt.Fprintf(&b, " carries %s", l.Carries)
	}
	if l.Down {
		b.WriteString(" down")
	}
	return b.String()
}

// String returns the description of the child links as "KIND[:MODE[:FLAG]][:alone][:mtuN]".
func (l Load) String() string {
	text := string(l.Kind)
	if l.Mode != "" {
		text += ":" + string(l.Mode)
	}
	if l.Flag != "" {
		text += ":" + string(l.Flag)
	}
	if l.Alone {
		text += ":alone"
	}
	if l.MTU != 0 {
		text += fmt.Sprintf(":mtu%d", l.MTU)
	}
	return text
}

// String returns the address as "addr PREFIX dev LINK".
func (a Addr) String() string { return fmt.Sprintf("addr %s dev %s", a.Prefix, a.Link) }

// String returns the route as "route DESTINATION [via GATEWAY] dev LINK [metric N] [mtu N] [only]".
func (r Route) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "route %s", r.Destination)
	if r.Gateway.IsValid() {
		fmt.Fprintf(&b, " via %s", r.Gateway)
	}
	fmt.Fprintf(&b, " dev %s", r.Link)
	if r.Metric != 0 {
		fmt.Fprintf(&b, " metric %d", r.Metric)
	}
	if r.MTU != 0 {
		fmt.Fprintf(&b, " mtu %d", r.MTU)
	}
	if r.Only {
		b.WriteString(" only")
	}
	return b.String()
}

// String returns the entry as "neighbor IP lladdr MAC dev LINK".
func (n Neighbor) String() string {
	return fmt.Sprintf("neighbor %s lladdr %s dev %s", n.IP, n.MAC, n.Link)
}

// String returns the entry as "forward MAC to HOST dev LINK".
func (f Forward) String() string {
	return fmt.Sprintf("forward %s to %s dev %s", f.MAC, f.Host, f.Link)
}

// String returns the limit as "limit dev LINK [through IFB] rate BITS burst BYTES".
func (l Limit) String() string {
	through := ""
	if l.Through != "" {
		through = " through " + l.Through
	}
	return fmt.Sprintf("limit dev %s%s rate %d burst %d", l.Link, through, l.Rate, l.Burst)
}

// String returns the setting as "sysctl KEY = VALUE".
func (s Sysctl) String() string { return fmt.Sprintf("sysctl %s = %s", s.Key, s.Value) }

// LinkOf returns the name of a Link, or of the link that an object is attached to. It returns "" for channels, sysctls
// and intents.
func LinkOf(object Object) string {
	switch o := object.(type) {
	case Link:
		return o.Name
	case Addr:
		return o.Link
	case Route:
		return o.Link
	case Neighbor:
		return o.Link
	case Forward:
		return o.Link
	case Limit:
		return o.Link
	case FastPath:
		return o.Link
	}
	return ""
}
