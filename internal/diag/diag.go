// Package diag holds the code that the diagnostic tools share: their [Options], a [Scene] with the engine's records and the host's state,
// and the measurements that more than one of them makes. The tools are the packages below it:
//
//   - metrics exports Prometheus metrics.
//   - doctor looks for current and upcoming problems.
//   - why traces a packet, and says why it does or does not arrive.
//   - bundle writes a support bundle.
//
// None of them changes the host, except for one temporary file. Package kernel/survey reads the machine's state.
package diag

import (
	"cmp"
	"context"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/runtimes/containerstate"
	"github.com/docker/libnetwork/internal/runtimes/docker/dockerapi"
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
	// PerContainer exports traffic metrics for each container, in addition to each network's. Prometheus then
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
	// Answers reports whether the machine at an address proves to be the given host. It applies to clusters with the built-in etcd, and
	// may be nil.
	Answers func(ctx context.Context, hostID string, at netip.Addr) bool
	// Strays returns the names of the containers that have service labels, but no network of the engine, and of those that
	// have lost their endpoints; see runtimes.Strays. It may be nil.
	Strays func(context.Context) (strays, detached []string, err error)
	// CatchAllNetworks returns the names of Docker's networks of the plugin whose subnet Docker shows as 0.0.0.0/0. It may be nil.
	CatchAllNetworks func(context.Context) ([]string, error)
	// Inspect asks the runtime for the state of a container of this host. It may be nil.
	Inspect func(context.Context, containerstate.Query) containerstate.Description
	// RequestedPorts asks Docker for the host ports that a container was created with. It may be nil.
	RequestedPorts func(ctx context.Context, containerID string) []cnm.PortBinding
	// DockerPortSettings reads the settings of this host's dockerd. It may be nil.
	DockerPortSettings func() (dockerapi.PortSettings, error)
	// Unlisted describes the containers that the read-only Docker API leaves out. It is nil if that API is off.
	Unlisted func() []string
	// Disk is shared by all diagnoses of one daemon. If it is nil, each uses its own.
	Disk *DiskProbe
}

// SharedDisk returns the Disk field, or a new probe if that field is nil.
func (o Options) SharedDisk() *DiskProbe { return cmp.Or(o.Disk, new(DiskProbe)) }

// MemberAddresses returns the addresses of the built-in etcd's members, if there are any.
func (o Options) MemberAddresses() []netip.Addr {
	if o.Members == nil {
		return nil
	}
	return o.Members()
}

// ResolvConfPath returns the path of the host's resolv.conf.
func (o Options) ResolvConfPath() string { return cmp.Or(o.ResolvConf, "/etc/resolv.conf") }

// Survey reads the host's state that the checks need.
func (o Options) Survey(ctx context.Context, records engine.Records, ports []survey.Port) (*survey.Report, error) {
	keys := wantedSysctls()
	for _, setting := range HostSettings(records) {
		if !slices.Contains(keys, setting.Key) {
			keys = append(keys, setting.Key)
		}
	}
	config := o.Engine.Config
	return survey.Take(ctx, survey.Options{
		HostNamespace: config.HostNamespace, Bus: o.Bus,
		Folders: []string{config.DataDir, config.ExecRoot}, Sysctls: keys, Ports: ports,
	})
}

// SurveyPath reads only the host's state that affects a packet's path.
func (o Options) SurveyPath(ctx context.Context) (*survey.Report, error) {
	return survey.Take(ctx, survey.Options{HostNamespace: o.Engine.Config.HostNamespace, Sysctls: wantedSysctls(), PathOnly: true})
}

// Host sysctls that affect containers.
const (
	KeyForward4  = netstate.Forwarding4
	KeyForward6  = netstate.Forwarding6
	KeyRPFilter  = "net/ipv4/conf/all/rp_filter"
	KeyThresh4   = "net/ipv4/neigh/default/gc_thresh3"
	KeyThresh6   = "net/ipv6/neigh/default/gc_thresh3"
	KeyEphemeral = "net/ipv4/ip_local_port_range"
	KeyReserved  = "net/ipv4/ip_local_reserved_ports"
	KeyBridged4  = "net/bridge/bridge-nf-call-iptables"
	KeyBridged6  = "net/bridge/bridge-nf-call-ip6tables"
	KeyLoose     = "net/netfilter/nf_conntrack_tcp_loose"
)

func wantedSysctls() []string {
	return []string{
		KeyForward4, KeyForward6, KeyRPFilter, KeyThresh4, KeyThresh6, KeyEphemeral, KeyReserved, KeyBridged4, KeyBridged6, KeyLoose,
		"net/ipv4/ip_nonlocal_bind", "net/ipv6/conf/all/disable_ipv6", "net/netfilter/nf_conntrack_max",
	}
}
