package doctor

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/ifname"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

func (x *examination) checkRuntimes(ctx context.Context, e *engine.Engine) []complaint {
	return slices.Concat(runtimeComplaints(e), x.checkGatewayIPv6(), x.checkProxiedClients(e.View()),
		x.checkDNSAddress(e.Naming.OutsideError()), checkLostInterfaces(ctx, e.View()), strayComplaints(ctx, x.options))
}

// runtimeComplaints reports features that do not work because of a container runtime's behaviour or settings.
func runtimeComplaints(e *engine.Engine) (out []complaint) {
	v := e.View()
	services := make(map[[2]string]bool) // by network ID and name
	for _, n := range v.Networks() {
		for _, one := range v.Names(n.ID) {
			for _, name := range one.Names {
				if one.Service {
					services[[2]string{n.ID, name}] = true
				}
			}
		}
	}
	for _, sb := range v.Sandboxes() {
		members := v.Members(sb.ID)
		name := cmp.Or(cnm.RuntimeName(sb, members), sb.ContainerID)
		unavailable := slices.ContainsFunc(members, func(ep *cnm.Endpoint) bool { return ep.Labels[cnm.LabelRuntimeLabels] == cnm.LabelsUnavailable })
		switch problem := sb.Runtime.Problem; {
		case problem != "" && unavailable: // only inform: checkSelectors warns if a policy needs the missing labels
			out = append(out, inform("", "container %q: %s", name, problem))
		case problem != "":
			out = append(out, warn("correct the container's settings or the runtime's API socket, and re-create the container", "container %q: %s", name, problem))
		}
		if sb.Closed.Any() {
			out = append(out, warn(cnm.FixClosed, "%s", cnm.DescribeClosure(v, sb)))
		}
		if sb.Runtime.UnsettledPorts && len(cnm.ContainerRules(v, sb)) > 0 {
			out = append(out, inform("give it fixed host addresses and ports, and a network that is not internal",
				"container %q: when it starts or its networks change, Docker can open a new host port a moment before its policies apply there", name))
		}
		for _, ep := range members {
			if n := v.Network(ep.NetworkID); n != nil && n.TunnelID != 0 && len(ep.LinkLocal) > 0 {
				out = append(out, warn("give it a fixed address in the network's subnet instead",
					"container %q: other hosts of network %q cannot reach its link-local address %s", name, n.Name, ep.LinkLocal[0].Addr()))
			}
		}
		if sb.Namespace.Kind == cnm.Handover {
			out = slices.Concat(out, dockerComplaints(e, sb, name, services), bypassedHostDNS(e, sb, name))
		}
	}
	return slices.Concat(out, unlabelled(v), ignoredOptions(v), imageRights(v))
}

// dockerComplaints reports where Docker bypasses dnet's DNS server for a container. The services map has
// all services, by network ID and name.
func dockerComplaints(e *engine.Engine, sb *cnm.Sandbox, name string, services map[[2]string]bool) (out []complaint) {
	v := e.View()
	ahead := e.Naming.Resolve(sb.ID, "").Serving // true if our DNS server gets the container's queries before Docker's does
	for _, ep := range v.Members(sb.ID) {
		n := v.Network(ep.NetworkID)
		if n == nil {
			continue
		}
		if !ahead && n.Internal && n.TunnelID != 0 && sb.Runtime.Namespace != "" && len(sb.Runtime.Uplink.Addresses()) == 0 {
			out = append(out, warn("connect it to a network that is not internal, too, or use addresses",
				"container %q: has no route from internal network %q to the daemon's DNS server, so it resolves only this host's Docker containers", name, n.Name))
		}
		if !ahead && sb.Runtime.Namespace != "" && !n.Internal && n.TunnelID != 0 && !e.Config.DNS.IsValid() && cnm.RemotesOf(v, n.ID).Len() > 0 {
			out = append(out, warn(diag.DockerDNSFix, "container %q: cannot resolve the names of other hosts on network %q, because Docker before 28 does not ask dnet", name, n.Name))
		}
		for _, alias := range ep.MyAliases {
			if !ahead && services[[2]string{n.ID, alias}] {
				out = append(out, warn("rename the container or its alias, and give it the label dnet.service="+alias,
					"container %q: Docker resolves %q itself, so Docker clients on this host bypass service %q and reach only local containers, healthy or not", name, alias, alias+"."+n.Name))
			}
		}
	}
	return out
}

// bypassedHostDNS reports a container of a Docker before 28 that uses its own DNS server instead of the daemon's.
func bypassedHostDNS(e *engine.Engine, sb *cnm.Sandbox, name string) []complaint {
	v, ours := e.View(), e.Config.DNS
	if !ours.IsValid() || e.Naming.Resolve(sb.ID, "").Serving {
		return nil
	}
	for _, ep := range v.Members(sb.ID) {
		if len(ep.DNS) > 0 && ep.DNS[0] != ours.String() && cnm.RemotesOf(v, ep.NetworkID).Len() > 0 {
			return []complaint{warn("re-create it with --dns "+ours.String()+", or upgrade Docker",
				"container %q: cannot resolve the names of other hosts, because Docker before 28 asks %s instead of dnet", name, ep.DNS[0])}
		}
	}
	return nil
}

// strayComplaints reports the containers that the daemon does not know, and a runtime that hangs.
func strayComplaints(ctx context.Context, o diag.Options) (out []complaint) {
	if o.Strays == nil {
		return nil
	}
	names, detached, err := o.Strays(ctx)
	for _, name := range detached {
		out = append(out, warn(shellcmd.Line("docker restart", name),
			"container %q: has lost its endpoint on a network of dnet, as happens when its host leaves the cluster", name))
	}
	for _, name := range names {
		out = append(out, warn("connect it to a network with the driver dnet; in a Compose file, give that driver to a network that the service lists",
			"container %q: its service labels have no effect, because it is on no network of dnet", name))
	}
	if errors.Is(err, cnm.Timeout) {
		out = append(out, warn("read its log, as with: journalctl -u docker; restart it if it hangs",
			"%v, so its containers cannot be started or stopped, and their health is not known", err))
	} else if err != nil {
		out = append(out, unchecked("service labels of containers on other networks: %v", err))
	} else {
		out = append(out, catchAllComplaints(ctx, o)...)
	}
	return out
}

// catchAllComplaints reports the networks whose subnet Docker shows as 0.0.0.0/0.
func catchAllComplaints(ctx context.Context, o diag.Options) (out []complaint) {
	if o.CatchAllNetworks == nil {
		return nil
	}

	names, _ := o.CatchAllNetworks(ctx) // the caller reports a Docker that does not answer
	for _, name := range names {
		out = append(out, inform("replace it: for a project of dnet compose, run its down and then its up; otherwise remove Docker's network, "+
			"and create it again with the option com.docker.network.enable_ipv4=false (for IPv6, with families=ipv4,ipv6 instead of --ipv6)",
			"Docker's network %q: docker network inspect shows a subnet of all addresses, such as 0.0.0.0/0, so a script that trusts it trusts everyone", name))
	}
	return out
}

// unlabelled reports CNI containers whose labels could not be read from their runtime.
func unlabelled(v *cnm.View) []complaint {
	var names []string
	for _, sb := range v.Sandboxes() {
		lacks := func(ep *cnm.Endpoint) bool {
			return cnm.LabelsOf(ep, sb)[cnm.LabelRuntimeLabels] == cnm.LabelsUnavailable
		}
		if sb.Runtime.Problem == "" && slices.ContainsFunc(v.Members(sb.ID), lacks) {
			names = append(names, sb.Called())
		}
	}
	if len(names) == 0 {
		return nil
	}
	return []complaint{inform("select them with name=; for ctr and nerdctl, set CONTAINERD_ADDRESS in the daemon's environment",
		"policies and services cannot use the labels of %d containers, such as %q: CNI passes none, and only those of ctr and nerdctl are read from containerd", len(names), slices.Min(names))}
}

// ignoredOptions reports the settings in which a Docker network differs from dnet's. A network is reported only after
// a container has connected to it.
func ignoredOptions(v *cnm.View) (out []complaint) {
	for _, n := range v.Networks() {
		all := v.EndpointsOf(n.ID)
		if i := slices.IndexFunc(all, func(ep *cnm.Endpoint) bool { return ep.Labels[cnm.LabelIgnored] != "" }); i >= 0 {
			fix := "give Docker's network the settings of dnet's; or remove it on all hosts, delete dnet's network too, and create it again"
			out = append(out, warn(fix, "network %q: in Docker, %s", n.Name, all[i].Labels[cnm.LabelIgnored]))
		}
	}
	return out
}

// checkLostInterfaces reports Docker containers that have lost a macvlan or ipvlan interface, which the kernel deletes
// with its parent link. No repair restores it, because Docker configures it.
func checkLostInterfaces(ctx context.Context, v *cnm.View) (out []complaint) {
	for _, ep := range v.Endpoints() {
		n := v.Network(ep.NetworkID)
		sb := v.Sandbox(ep.SandboxID)
		hasParent := n != nil && (n.Driver == string(netstate.Macvlan) || n.Driver == string(netstate.IPvlan))
		isDocker := sb != nil && sb.Namespace.Kind == cnm.Handover
		if !hasParent || !isDocker {
			continue
		}

		path := sb.NamespacePath()
		if path == "" {
			continue
		}
		if name, err := ifname.Of(ctx, path, ep.Owner()); err == nil && name == "" { // after an error, the container has ended
			out = append(out, wrong("restart the container once the parent exists",
				"container %q: has lost its interface on network %q, as happens when the parent is deleted", sb.Called(), n.Name))
		}
	}
	return out
}
