package diag

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"sync"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/apiconn"
)

// examination holds the data that Doctor collects before it runs its checks. Each check is a pure function of this
// data.
type examination struct {
	*scene
	instance    string // the engine's instance name, as it appears in the aliases of its links
	differences []engine.Difference
	// resolvConf is the content of the host's resolv.conf.
	resolvConf string
	dataDir    string
	storePath  string
	losses     []core.Loss
	// diskErr is the result of a test write in the data directory.
	diskErr error
	// skipped has the reason why a check could not run, by the check's name. Such a check does not pass.
	skipped map[string]string
	// dnsAddress is the address of the daemon's DNS server on the host, or zero if there is none.
	dnsAddress netip.Addr
	// etcd is the health of the built-in etcd. It is nil unless this host is in a cluster that uses the built-in etcd.
	etcd  *membership.Health
	forks membership.Forks
	// replaced has the finding about a database that is no longer the file at its path.
	replaced []complaint
	// defaultNetwork is the name of the configured default network, or empty.
	defaultNetwork string
	features       []kernel.FeatureStatus
	crossings      []pingTest
	// unpinged names the overlay networks in which some other host's containers were not pinged.
	unpinged []string
	// ingress is the error from publishing service ports, if any.
	ingress error
	// portConflicts are the published ports that services wait for.
	portConflicts []engine.PortConflict
	// handsOver is true if some connections to published services are forwarded to other hosts.
	handsOver bool
	floating  []engine.FloatingAddress
	// routed has the findings about the routed floating addresses in this host's configuration.
	routed []complaint
	// attempts are the results of test connections to published services.
	attempts []attempt
	// unserved has the published services that have no ready backend.
	unserved []complaint
	// serviceRanges are the port ranges that services publish. Doctor makes no test connections to these ranges,
	// because few ports in a range have a listener.
	serviceRanges []engine.ServiceRange
	// unmatched has a warning for each policy selector that matches no container.
	unmatched []cnm.Warning
	// unconfined describes the containers whose egress policies are not enforced as they are written.
	unconfined []string
	// remoteEndpoints counts the containers of other hosts, by network ID.
	remoteEndpoints map[string]int
	// runtimes has the problems caused by Docker or podman.
	runtimes      []complaint
	dropped       []complaint
	diverted      []complaint
	detained      []complaint
	loopback      []complaint
	full          []complaint
	flowCache     []complaint
	cluster       clusterHealth
	underlay      underlay
	connectionUse connectionUse
	// namespace identifies the network namespace in which suggested fixes must be run. It is empty if the engine
	// manages a namespace other than the daemon's own.
	namespace string
}

// complaint is a problem or note that a check reports. It becomes an httpapi.Finding when the check's name is added.
type complaint struct {
	level, message, fix string
	// runs is true if fix is a shell command that "doctor --fix" may run.
	runs bool
}

func (c complaint) runnable() complaint {
	c.runs = true
	return c
}

// examine is one of Doctor's checks.
type examine struct {
	// name identifies the check in findings and in docs/operations/doctor.md.
	name string
	// fine is the message when the check finds no problem.
	fine string
	look func(*examination) []complaint
}

// checks returns all of Doctor's checks.
func checks() []examine {
	return []examine{
		{"kernel", "the kernel has all required features", (*examination).checkKernel},
		{"stored-data", "no stored file or record is damaged or lost, and this host's etcd member, if any, runs", (*examination).checkStoredData},
		{"cluster-address", "the host has its cluster address, or can tell the cluster its new one", (*examination).checkClusterAddress},
		{"features", "the kernel has all optional features", (*examination).checkFeatures},
		{"firewall", "a firewall backend is in use", (*examination).checkFirewall},
		{"ip-forwarding", "IP forwarding is enabled where networks need it", (*examination).checkForwarding},
		{"rp-filter", "reverse path filtering allows asymmetric routing", (*examination).checkReversePath},
		{"bridge-netfilter", "bridged traffic bypasses the IP firewall", (*examination).checkBridgeNetfilter},
		{"foreign-chains", "no other firewall rules drop container traffic", func(x *examination) []complaint {
			return append(x.checkForeignChains(), x.checkDockerDNS()...)
		}},
		{"cluster-ports", "no other firewall rules drop cluster traffic", (*examination).checkClusterPorts},
		{"other-firewalls", "no other program manages the firewall", (*examination).checkOtherFirewalls},
		{"saved-ruleset", "no link name keeps a saved nftables ruleset from loading", (*examination).checkSavedRuleset},
		{"records", "the kernel matches the stored state, with no leftovers", (*examination).checkRecords},
		{"settings", "the host's sysctls match the stored state", (*examination).checkSettings},
		{"other-controllers", "no other controller has links on this host", (*examination).checkOtherControllers},
		{"link-managers", "no other program manages the links of networks", (*examination).checkManagers},
		{"subnets", "no other link or route of the host overlaps a network", (*examination).checkSubnets},
		{"addresses", "every network has free addresses, and no two containers share a MAC address", func(x *examination) []complaint { return x.full }},
		{"routing-rules", "no routing rule diverts the encrypted tunnel, or packets for containers", func(x *examination) []complaint { return x.diverted }},
		{"default-network", "the default network exists, if one is configured", (*examination).checkDefaultNetwork},
		{"published-ports", "published host ports are reserved", (*examination).checkPorts},
		{"published-services", "service ports are published, no service waits for a port, and connections survive a failover", (*examination).checkIngress},
		{"service-connections", "published TCP services accept connections", (*examination).checkServiceConnections},
		{"listeners", "no container's server listens only on loopback", func(x *examination) []complaint { return x.loopback }},
		{"floating-addresses", "every floating address has one live holder, whose command, if any, has succeeded", (*examination).checkFloating},
		{"ephemeral-ports", "no published port range overlaps the ephemeral ports", (*examination).checkEphemeral},
		{"bridge-ports", "the bridges have free ports", (*examination).checkBridgePorts},
		{"mtu", "no network's MTU exceeds that of the uplink", (*examination).checkMTU},
		{"other-hosts", "containers on other hosts answer pings, including full-size ones", (*examination).checkTunnels},
		{"quorum", "the cluster store, if any, is reachable", (*examination).checkQuorum},
		{"peers", "no other host is down or behind", (*examination).checkPeers},
		{"peer-faults", "other hosts report no faults, and the ports of etcd members answer", (*examination).checkPeerFaults},
		{"shared-records", "the records of other hosts are readable and valid", (*examination).checkSharedRecords},
		{"background-work", "all updates from other hosts and health checks are applied", (*examination).checkQueue},
		{"encryption", "container traffic between hosts is encrypted", (*examination).checkEncryption},
		{"policy-selectors", "every selector of a policy matches a container", (*examination).checkSelectors},
		{"egress-policies", "egress policies cover every link of the containers that they select", (*examination).checkEgress},
		{"runtimes", "labels, health checks and services work for Docker and podman containers", func(x *examination) []complaint { return x.runtimes }},
		{"source-check", "containers have no address that the source check drops", func(x *examination) []complaint { return x.dropped }},
		{"leases", "the DHCP leases of containers are current", (*examination).checkLeases},
		{"neighbours", "the neighbour tables have free space", (*examination).checkNeighbors},
		{"connections", "the conntrack table has free space", (*examination).checkConnections},
		{"connection-limit", "no container is near its limit of tracked connections", (*examination).checkConnectionLimit},
		{"flow-cache", "the flow cache is in use where the settings ask for it", func(x *examination) []complaint { return x.flowCache }},
		{"resolv-conf", "the host has name servers, and those on loopback are running", (*examination).checkResolvConf},
		{"dns-kill-switch", "no container's own firewall or VPN route stops its DNS queries", func(x *examination) []complaint { return x.detained }},
		{"cluster-store", "the built-in etcd, if used, has all its members, free space and no alarm", (*examination).checkStore},
		{"cluster-identity", "the host is not a clone, and its cluster certificate, if any, is current", (*examination).checkIdentity},
		{"disk", "the data directory can be written, and there is enough free disk space", (*examination).checkDisk},
		{"data-dir", "the data directory is persistent, and writable only by its owner", (*examination).checkDataDir},
	}
}

// Doctor checks the host for current and upcoming problems. Each check yields at least one finding. One that passes yields
// the level ok, and one that could not run never does. Problems come first, and causes before their symptoms.
//
// Doctor changes nothing, but it writes a temporary file, pings between containers on different hosts, connects to published
// TCP services and to etcd members without sending data, asks the other hosts for their faults, and tests containers' own
// firewalls with an empty datagram. It returns an error only if the host cannot be examined at all.
func Doctor(ctx context.Context, o Options) ([]httpapi.Finding, error) {
	const op = "examine the host"
	e := o.Engine.Inside()
	x := &examination{dataDir: e.Config.DataDir, instance: engine.ShortID(e.ID()), defaultNetwork: o.DefaultNetwork}
	if x.diskErr = o.disk().test(ctx, x.dataDir, diskTime); errors.Is(x.diskErr, errDiskHangs) {
		return x.diskOnly(), nil
	}
	records := e.Records()
	machine, err := o.survey(ctx, records, heldPorts(records))
	if err != nil {
		return nil, cnm.Wrap(op, err)
	}
	x.scene = newScene(records, machine, o.Engine.Statistics().Firewall)
	x.skipUnread()
	var out []httpapi.Finding
	for _, err := range machine.Errors {
		out = append(out, httpapi.Finding{Check: "survey", Level: httpapi.LevelWarning, Message: err.Error(), Fix: "run it as root"})
	}
	note := func(check string, err error) {
		if err != nil {
			out = append(out, httpapi.Finding{Check: "survey", Level: httpapi.LevelWarning, Message: err.Error()})
			x.skipped[check] = err.Error()
		}
	}
	x.differences, err = o.Engine.Repair(ctx, engine.RepairOptions{DryRun: true})
	note("records", err)
	text, err := os.ReadFile(o.resolvConf())
	x.resolvConf = string(text)
	if !errors.Is(err, os.ErrNotExist) {
		note("resolv-conf", err)
	}
	x.features, err = kernel.Features(ctx)
	note("features", err)
	x.replaced = replacedDatabase(e.Config.StorePath, o.Database)
	x.readContainers(ctx, e)
	x.runtimes = append(x.runtimes, o.strayComplaints(ctx)...)
	x.sendProbes(ctx, o)
	return causesFirst(append(out, x.all()...)), nil
}

// diskOnly returns the findings for a host whose disk hangs. The other checks could hang too, on a file or on the lock of an
// operation that waits for the disk.
func (x *examination) diskOnly() []httpapi.Finding {
	x.scene = newScene(engine.Records{}, &survey.Report{}, "")
	all := checks()
	for i := range all {
		if all[i].name != "disk" {
			all[i].look = func(*examination) []complaint { return []complaint{unchecked("the disk hangs")} }
		}
	}
	return causesFirst(x.findings(all))
}

// skipUnread marks the checks whose part of the host could not be read.
func (x *examination) skipUnread() {
	x.skipped = make(map[string]string)
	for i, source := range x.machine.Unread {
		for _, check := range readers(source) {
			x.skipped[check] = x.machine.Errors[i].Error()
		}
	}
}

// readContainers collects what the engine and the containers' namespaces tell.
func (x *examination) readContainers(ctx context.Context, e engine.Inside) {
	x.ingress, x.portConflicts, x.handsOver, x.floating = e.IngressTrouble(), e.PortConflicts(), e.HandsOver(), e.FloatingAddresses()
	x.routed = routedComplaints(e.Config.RoutedAddresses, x.floating)
	x.unmatched, x.runtimes, x.full = unmatchedSelectors(e.Engine), runtimeComplaints(e.Engine), addressComplaints(e)
	x.remoteEndpoints, x.unconfined = remoteEndpoints(e.Engine), e.Egress.Problems(ctx)
	x.dropped, x.diverted = x.droppedSources(ctx, e.Engine), append(x.divertedTunnel(ctx, e), x.divertedContainers(ctx, e)...)
	x.connectionUse, x.detained, x.loopback = connectionUseOf(ctx, e), x.detainedContainers(ctx, e), x.loopbackListeners(ctx, e)
	x.dnsAddress, x.losses, x.storePath = e.Config.DNS.Unmap(), e.Losses(), e.Config.StorePath
	x.runtimes = slices.Concat(x.runtimes, x.checkGatewayIPv6(), x.checkProxiedClients(e.View()))
	x.flowCache = flowCacheComplaints(e.FlowCache(), e.Config.FlowCache)
	x.runtimes = append(x.runtimes, x.checkDNSAddress(e.Naming.OutsideError())...)
	x.runtimes = append(x.runtimes, lostWithParent(ctx, e.View())...)
}

// sendProbes collects what takes packets to find out. The probes run side by side, because a dead host lets each time out.
func (x *examination) sendProbes(ctx context.Context, o Options) {
	e := o.Engine.Inside()
	x.placeInCluster(ctx, o)
	x.crossings = pingTests(o.Engine)
	x.crossings = x.crossings[:min(len(x.crossings), crossedAtMost)]
	x.unpinged = unpingedNetworks(o.Engine, x.crossings)
	var group sync.WaitGroup
	group.Go(func() { x.etcd = o.etcd(ctx) })
	if o.Forks != nil {
		group.Go(func() { x.forks = o.Forks(ctx) })
	}
	group.Go(func() { cross(ctx, x.crossings) })
	x.cluster.findLagging(ctx, e)
	x.cluster.inquiries = x.cluster.inquire(ctx, o)
	x.tryServices(ctx, e) // after the inquiry, because a host keeps only its latest answer to each asker
	group.Wait()
	if x.cluster.member {
		x.cluster.peers, x.cluster.outage = e.Agent.Peers(), e.Shared.Outage() // the probes have taken time, and brought news
	}
}

// CheckFirewall runs only the checks of [Doctor] that look for other programs' firewall rules that drop container or
// cluster traffic. It is quick, and sends no packets to containers.
func CheckFirewall(ctx context.Context, o Options) ([]httpapi.Finding, error) {
	records := o.Engine.Inside().Records()
	machine, err := survey.Take(ctx, survey.Options{HostNamespace: o.Engine.Inside().Config.HostNamespace, Bus: o.Bus, PathOnly: true, Firewalld: true})
	if err != nil {
		return nil, cnm.Wrap("examine the host", err)
	}
	x := &examination{scene: newScene(records, machine, o.Engine.Statistics().Firewall), dnsAddress: o.Engine.Inside().Config.DNS.Unmap()}
	x.skipUnread()
	x.placeInCluster(ctx, o)
	if len(x.foreignChains("input")) > 0 {
		x.etcd = o.etcd(ctx)
	}
	return x.findings(slices.DeleteFunc(checks(), func(c examine) bool { return c.name != "foreign-chains" && c.name != "cluster-ports" })), nil
}

func (x *examination) placeInCluster(ctx context.Context, o Options) {
	x.cluster, x.underlay = healthOf(o.Engine.Inside()), underlayOf(ctx, o.Engine)
	if apiconn.InNamespace(o.Engine.HostNamespace()) {
		x.namespace = apiconn.Namespace()
	}
}

func (x *examination) all() []httpapi.Finding { return x.findings(checks()) }

func (x *examination) findings(of []examine) []httpapi.Finding {
	var out []httpapi.Finding
	for _, c := range of {
		found := c.look(x)
		if reason, skipped := x.skipped[c.name]; len(found) == 0 && skipped {
			found = []complaint{unchecked("%s", reason)}
		} else if len(found) == 0 {
			found = []complaint{{level: httpapi.LevelOK, message: c.fine}}
		}
		for _, f := range found {
			finding := httpapi.Finding{Check: c.name, Level: f.level, Message: f.message, Fix: f.fix}
			if f.runs {
				finding.RunIn = x.namespace
			}
			out = append(out, finding)
		}
	}
	return out
}

// checkFeatures reports missing kernel features that only some networks need.
func (x *examination) checkFeatures() []complaint {
	var out []complaint
	for _, f := range x.features {
		if !f.Present {
			out = append(out, complaint{
				level:   httpapi.LevelInfo,
				message: fmt.Sprintf("this kernel has no %s (%s, module %s, since Linux %s): required for %s", f.Feature, f.Config, f.Module, f.Since, f.Purpose),
				fix:     "modprobe " + f.Module + ", or boot a kernel with " + f.Config + ", if you need it",
			})
		}
	}
	return out
}

// maxHeldRange is the longest port range that package portmap reserves with sockets.
const maxHeldRange = 256

// heldPorts returns the published host ports that the engine should have reserved by binding a socket to them.
func heldPorts(records engine.Records) []survey.Port {
	var out []survey.Port
	for _, ep := range records.Endpoints {
		for _, b := range ep.Published {
			if !b.HostIP.IsValid() || b.Held || b.Count() > maxHeldRange || ep.SandboxID == "" {
				continue
			}
			for i := range b.Count() {
				out = append(out, survey.Port{
					Protocol: netstate.Protocol(b.Protocol), Address: netip.AddrPortFrom(b.HostIP, b.HostPort+uint16(i)),
				})
			}
		}
	}
	return out
}

func warn(fix, format string, values ...any) complaint {
	return complaint{level: httpapi.LevelWarning, message: fmt.Sprintf(format, values...), fix: fix}
}

func wrong(fix, format string, values ...any) complaint {
	return complaint{level: httpapi.LevelError, message: fmt.Sprintf(format, values...), fix: fix}
}

// unchecked returns the note of a check that had no evidence, and therefore does not pass.
func unchecked(format string, values ...any) complaint {
	return inform("", "not checked: "+format, values...)
}

func inform(fix, format string, values ...any) complaint {
	return complaint{level: httpapi.LevelInfo, message: fmt.Sprintf(format, values...), fix: fix}
}
