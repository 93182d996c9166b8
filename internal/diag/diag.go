// Package diag tells how a controller and its host are doing: [NewCollector] gives its
// figures to Prometheus, [Doctor] looks for what is or soon will be wrong, [Explain] says
// why a packet arrives or does not, and [Dump] writes all that somebody needs who is to
// help from afar.
//
// Nothing here changes the host. What the machine is like is read by package
// kernel/survey; what is made of it are pure functions of that and of the records.
package diag

import (
	"cmp"
	"context"
	"slices"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
)

// Options say whom to ask. The engine is required.
type Options struct {
	Engine *engine.Engine
	// Version is that of the program, for people; it may be empty.
	Version string
	// DefaultNetwork is the name of the network that there should be; empty means none.
	DefaultNetwork string
	// Settings are those of the program, for the support bundle, where what is named like a secret is left
	// out. They must have a form in JSON.
	Settings any
	// Bus is the address of the D-Bus on which firewalld is looked for. Empty means the
	// system's, unless the engine's host is another namespace than that of the process.
	Bus string
	// ResolvConf is the path of the host's resolv.conf; empty means /etc/resolv.conf.
	ResolvConf string
	// PerContainer tells the traffic of each container, and not only of each network. That
	// is a series for each container there ever was, to whoever keeps them.
	PerContainer bool
	// Cluster returns the state of the built-in etcd, or nil outside a cluster that has one. It may be nil itself.
	Cluster func(context.Context) *membership.Health
}

func (o Options) resolvConf() string { return cmp.Or(o.ResolvConf, "/etc/resolv.conf") }

// survey looks at the host, with what the checks want to know.
func (o Options) survey(ctx context.Context, records engine.Records, ports []survey.Port) (*survey.Report, error) {
	keys := wantedSysctls()
	for _, setting := range hostSettings(records) {
		if !slices.Contains(keys, setting.Key) {
			keys = append(keys, setting.Key)
		}
	}
	config := o.Engine.Inside().Config
	return survey.Take(ctx, survey.Options{
		HostNamespace: config.HostNamespace, Bus: o.Bus,
		Folders: []string{config.DataDir, config.ExecRoot}, Sysctls: keys, Ports: ports,
	})
}

// surveyPath looks at what a packet meets on the host.
func (o Options) surveyPath(ctx context.Context) (*survey.Report, error) {
	return survey.Take(ctx, survey.Options{HostNamespace: o.Engine.Inside().Config.HostNamespace, Sysctls: wantedSysctls(), PathOnly: true})
}

// Settings of the host that matter to containers.
const (
	keyForward4  = netstate.Forwarding4
	keyForward6  = netstate.Forwarding6
	keyRPFilter  = "net/ipv4/conf/all/rp_filter"
	keyThresh4   = "net/ipv4/neigh/default/gc_thresh3"
	keyThresh6   = "net/ipv6/neigh/default/gc_thresh3"
	keyEphemeral = "net/ipv4/ip_local_port_range"
	keyReserved  = "net/ipv4/ip_local_reserved_ports"
	keyBridged4  = "net/bridge/bridge-nf-call-iptables"
	keyBridged6  = "net/bridge/bridge-nf-call-ip6tables"
	keyLoose     = "net/netfilter/nf_conntrack_tcp_loose"
)

func wantedSysctls() []string {
	return []string{
		keyForward4, keyForward6, keyRPFilter, keyThresh4, keyThresh6, keyEphemeral, keyReserved, keyBridged4, keyBridged6, keyLoose,
		"net/ipv4/ip_nonlocal_bind", "net/ipv6/conf/all/disable_ipv6", "net/netfilter/nf_conntrack_max",
	}
}
