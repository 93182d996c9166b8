package core

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/netconfig"
)

// This file compares records with a declaration. A value that the declaration leaves to the engine, such as an address,
// never counts as a difference.

// difference is a property whose recorded value (was) differs from the declared one (is).
type difference struct{ what, was, is string }

func (d difference) String() string {
	return fmt.Sprintf("%s: %s, now %s", d.what, cmp.Or(d.was, "none"), cmp.Or(d.is, "none"))
}

func texts(all []difference) (out []string) {
	for _, d := range all {
		out = append(out, d.String())
	}
	return out
}

// list formats differences for an error message.
func list(all []difference) string {
	var out []string
	for _, d := range all {
		out = append(out, fmt.Sprintf("%s is %s and not %s", d.what, cmp.Or(d.was, "none"), cmp.Or(d.is, "none")))
	}
	return strings.Join(out, ", ")
}

type differences []difference

// add appends a difference for the setting named what, unless its old and new values print the same.
func (d *differences) add(what string, was, is any) {
	if was == is {
		return
	}
	if before, now := fmt.Sprint(was), fmt.Sprint(is); before != now {
		*d = append(*d, difference{what, before, now})
	}
}

// options appends a difference for the setting named what, if its old and new options differ.
func (d *differences) options(what string, was, is map[string]string) {
	if !maps.Equal(was, is) {
		*d = append(*d, difference{what, netconfig.FormatPairs(was), netconfig.FormatPairs(is)})
	}
}

// labels compares user labels, ignoring cnm.LabelOwner.
func (d *differences) labels(was, is map[string]string) {
	without := func(all map[string]string) map[string]string {
		all = maps.Clone(all)
		delete(all, cnm.LabelOwner)
		return all
	}
	if !maps.Equal(was, is) {
		d.options("labels", without(was), without(is))
	}
}

// compareNetworks returns the differences between two networks, split into immutable (fixed) and changeable (free)
// properties.
func compareNetworks(existing, declared *cnm.Network) (fixed, free differences) {
	if existing.CanTrustInterfaces() {
		free.add("trusted_host_interfaces", existing.TrustedInterfaces(), declared.TrustedInterfaces())
		declared = new(*declared)
		declared.SetTrustedInterfaces(existing.TrustedInterfaces())
	}
	for _, d := range netconfig.Differences(existing, declared) {
		fixed = append(fixed, difference{what: d.Setting, was: d.Has, is: d.Wants})
	}

	free.add("host_access", existing.HostAccess, declared.HostAccess)
	if existing.Scope == cnm.Global { // other hosts have copies of the network, so the properties below are immutable
		fixed.labels(existing.Labels, declared.Labels)
		fixed.add("attachable", existing.Attachable, declared.Attachable)
		return fixed, free
	}
	free.labels(existing.Labels, declared.Labels)
	free.add("attachable", existing.Attachable, declared.Attachable)
	return fixed, free
}

// policies returns the policies that a network should have, and how they differ from its current ones. The declared
// policies replace those that this declaration created earlier; all other policies are kept unchanged.
func (p *planner) policies(d *DeclaredNetwork, step *Step, was *cnm.Network) (all []cnm.Policy, changed differences) {
	is := &d.Network
	for _, before := range was.Policies {
		now := is.Policy(before.Name)
		switch {
		case now == nil && p.owns(before.Labels) &&
			p.removes(fmt.Sprintf("policy %q", before.Name+"."+was.Name), "networks/"+was.Name+"/policies/"+before.Name, before.Source):
			changed.add("policy "+before.Name, &before, "")
			step.Disruptive = true
		case now == nil, !p.owns(before.Labels) && before.String() == now.String() && before.SameSelectors(now):
			all = append(all, before)
		case !p.owns(before.Labels):
			p.refuse(d.Where, cnm.Exists, *step, "policy %q is %s and was not declared by %q, so it stays as it is; delete it, or choose another name", before.Name, &before, p.Owner)
		default:
			changed.add("policy "+before.Name, &before, now)
			if before.String() == now.String() && !before.SameSelectors(now) {
				changed.add("policy "+before.Name, "a malformed selector", now)
			}
			changed.labels(before.Labels, now.Labels)
			next := *now
			next.Number, next.Created, next.Source = before.Number, before.Created, p.sourceAfter(before.Source)
			all = append(all, next)
		}
	}
	for _, now := range is.Policies {
		if was.Policy(now.Name) == nil {
			changed.add("policy "+now.Name, "", &now)
			all = append(all, now)
		}
	}
	sortPolicies(all)
	return all, changed
}

// compareEndpoints returns the differences between an existing endpoint (old) and its declaration, split into immutable
// (fixed) and changeable (free) properties. A name or address that the declaration omits is not compared. The declared
// priority is compared only if the endpoint is attached.
func compareEndpoints(old, declared *cnm.Endpoint, priority int) (fixed, free differences) {
	fixed.add("service", old.Balanced, declared.Balanced) // whether the endpoint is a service, not a container's
	if declared.Name != "" {
		fixed.add("name", old.Name, declared.Name)
	}
	if declared.IPv4.IsValid() {
		fixed.add("ipv4_address", netconfig.FormatValue(old.IPv4.Addr()), declared.IPv4.Addr())
	}

	if declared.IPv6.IsValid() {
		fixed.add("ipv6_address", netconfig.FormatValue(old.IPv6.Addr()), declared.IPv6.Addr())
	}
	if !declared.MAC.IsZero() {
		fixed.add("mac_address", old.MAC, declared.MAC)
	}
	fixed.add("endpoint_mode", mode(old), mode(declared))
	fixed.options("driver_opts", old.Options, declared.Options)

	free.labels(old.Labels, declared.Labels)
	if !slices.Equal(old.MyAliases, declared.MyAliases) {
		free.add("aliases", strings.Join(old.MyAliases, " "), strings.Join(declared.MyAliases, " "))
	}
	free.add("backend of service", old.Service, declared.Service)

	free.add("health_check", old.HealthCheck, declared.HealthCheck)
	free.add("session_affinity", old.Affinity, declared.Affinity)
	free.add("prefer_local", old.PreferLocal, declared.PreferLocal)
	if !slices.Equal(old.ServicePorts, declared.ServicePorts) {
		free.add("named_ports", joined(old.ServicePorts), joined(declared.ServicePorts))
	}

	if !slices.Equal(old.PortBindings, declared.PortBindings) {
		free.add("publish", published(old.PortBindings), published(declared.PortBindings))
	}
	if !slices.Equal(old.IngressPorts, declared.IngressPorts) {
		free.add("publish", published(old.IngressPorts), published(declared.IngressPorts))
	}

	free.add("floating", joined(cnm.FloatingAddresses(old.IngressPorts)), joined(cnm.FloatingAddresses(declared.IngressPorts)))
	free.add("publish_on", strings.Join(old.IngressHosts, " "), strings.Join(declared.IngressHosts, " "))
	if old.SandboxID != "" {
		free.add("priority", old.Priority, priority)
	}
	return fixed, free
}

func mode(ep *cnm.Endpoint) string {
	if ep.RoundRobin {
		return "dnsrr"
	}
	return "vip"
}

func joined[T fmt.Stringer](all []T) string {
	var out []string
	for _, one := range all {
		out = append(out, one.String())
	}
	return strings.Join(out, " ")
}

// published formats port bindings in command-line syntax, such as 8080:80/tcp.
func published(all []cnm.PortBinding) string {
	var out []string
	for _, b := range all {
		text := portRange(b.Port, b.PortEnd) + "/" + netstate.Protocol(b.Protocol).String()
		if b.HostPort != 0 {
			end := b.HostPortEnd
			if b.PortEnd != 0 {
				end = b.HostPort + b.PortEnd - b.Port
			}
			text = portRange(b.HostPort, end) + ":" + text
		}

		address := b.HostIP.String()
		if b.HostIP.Is6() {
			address = "[" + address + "]"
		}
		switch {
		case !b.HostIP.IsValid():
		case b.HostPort == 0:
			text = address + "::" + text
		default:
			text = address + ":" + text
		}
		out = append(out, text)
	}
	return strings.Join(out, " ")
}

func portRange(first, end uint16) string {
	if end > first {
		return fmt.Sprintf("%d-%d", first, end)
	}
	return fmt.Sprint(first)
}

func compareIDs(a, b *cnm.Endpoint) int { return cmp.Compare(a.ID, b.ID) }

// compare orders steps by verb, kind, network and name.
func (s Step) compare(o Step) int {
	return cmp.Or(cmp.Compare(s.Verb, o.Verb), cmp.Compare(s.Kind, o.Kind), cmp.Compare(s.Network, o.Network), cmp.Compare(s.Name, o.Name))
}
