// Package diag diagnoses an engine and its host. [NewCollector] exports Prometheus metrics, [Doctor] looks for current
// and upcoming problems, [Explain] traces why a packet does or does not arrive, and [Dump] writes a support bundle.
//
// Nothing here changes the host, except for one temporary file. Package kernel/survey reads the machine's state, and the checks
// compare it with the engine's records and with the fate of a few test packets.
package diag

import (
	"cmp"
	"context"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
)

// Options configure the diagnostics. Engine is required.
type Options struct {
	Engine *engine.Engine
	// Version is the program's version, for display. It may be empty.
	Version string
	// Program is the path from which the daemon was started. It is empty in other programs.
	Program string
	// Started is when the engine was opened. It may be zero.
	Started time.Time
	// DefaultNetwork is the name of the configured default network, or empty if there is none.
	DefaultNetwork string
	// Settings holds the program's settings, to be included in the support bundle. It must be encodable as JSON. The
	// bundle hides values whose names suggest a secret.
	Settings any
	// Bus is the address of the D-Bus on which to look for firewalld. If Bus is empty, the system bus is used, but only
	// if the engine manages the network namespace in which this process runs.
	Bus string
	// ResolvConf is the path of the host's resolv.conf; empty means /etc/resolv.conf.
	ResolvConf string
	// PerContainer exports traffic metrics for each container, in addition to those for each network. Prometheus then
	// stores a series for every container that ever existed.
	PerContainer bool
	// Cluster returns the state of the built-in etcd, or nil if the host is not in a cluster that uses it. The field
	// itself may be nil.
	Cluster func(context.Context) *membership.Health
	// Forks returns the etcd data that this host has set aside, and the members that have split off. It may be nil.
	Forks func(context.Context) membership.Forks
	// Database is the engine's store file as it was opened, or nil if there is none.
	Database os.FileInfo
	// Members returns the addresses of the built-in etcd's members, without asking them. It may be nil.
	Members func() []netip.Addr
	// Answers reports whether a host of such a cluster proves its identity at an address. It may be nil.
	Answers func(ctx context.Context, hostID string, at netip.Addr) bool
	// Strays returns the names of the containers that have service labels, but no network of the engine. It may be nil.
	Strays func(context.Context) ([]string, error)
	// Unlisted describes the containers that the read-only Docker API leaves out. It is nil if that API is off.
	Unlisted func() []string
	// Disk is shared by all diagnoses of one daemon. If it is nil, each uses its own.
	Disk *DiskProbe
}

func (o Options) disk() *DiskProbe { return cmp.Or(o.Disk, new(DiskProbe)) }

func (o Options) members() []netip.Addr {
	if o.Members == nil {
		return nil
	}
	return o.Members()
}

func (o Options) resolvConf() string { return cmp.Or(o.ResolvConf, "/etc/resolv.conf") }

// survey reads the host's state that the checks need.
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

// surveyPath reads only the host's state that affects a packet's path.
func (o Options) surveyPath(ctx context.Context) (*survey.Report, error) {
	return survey.Take(ctx, survey.Options{HostNamespace: o.Engine.Inside().Config.HostNamespace, Sysctls: wantedSysctls(), PathOnly: true})
}

// Host sysctls that affect containers.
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
