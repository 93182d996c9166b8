// Package doctor checks a host for current and upcoming problems. The checks compare the host's state with the engine's records,
// and send a few test packets.
package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/apiconn"
)

// electionTime is how long after the daemon's start Doctor waits for the cluster store. An etcd member that restarts with
// the daemon needs some seconds to find a leader, which is no fault.
const electionTime = 8 * time.Second

// examination holds the data that Doctor's checks share.
type examination struct {
	*diag.Scene
	options diag.Options
	// measured has the results of the checks that collect their own data, by name.
	measured    map[string][]complaint
	instance    string // the engine's instance name, as it appears in the aliases of its links
	differences []engine.Difference
	dataDir     string
	storePath   string
	losses      []core.Loss
	// diskErr is the result of a test write in the data directory.
	diskErr error
	// skipped has the reason why a check could not run, by the check's name. Such a check does not pass.
	skipped map[string]error
	// dnsAddress is the address of the daemon's DNS server on the host, or zero if there is none.
	dnsAddress netip.Addr
	// etcd is the health of the built-in etcd. It is nil unless this host is in a cluster that uses the built-in etcd.
	etcd  *membership.Health
	forks membership.Forks
	// restored has the findings about networks that a restore has brought back, and that were deleted again.
	restored []complaint
	// replaced has the finding about a database that is no longer the file at its path.
	replaced []complaint
	// defaultNetwork is the name of the configured default network, or empty.
	defaultNetwork string
	features       []kernel.FeatureStatus
	pingTests      []diag.PingTest
	// obstacles has the known causes of silent tunnels, by host ID.
	obstacles map[string]diag.Obstacle
	// lacksNameServer is true if the host has none configured, and none answers at the C library's default address.
	lacksNameServer bool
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
	attempts []diag.Attempt
	// unserved has the published services that have no backends, or none for IPv6 clients.
	unserved []complaint
	// serviceRanges are the port ranges that services publish. Doctor makes no test connections to these ranges,
	// because few ports in a range have a listener.
	serviceRanges []engine.ServiceRange
	// remoteEndpoints counts the containers of other hosts, by network ID.
	remoteEndpoints map[string]int
	cluster         clusterHealth
	underlay        underlay
	connectionUse   diag.ConnectionUse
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

// Doctor checks the host for current and upcoming problems. Each check yields at least one finding. A check that passes
// yields the level ok, and a check that could not run never does. Problems come first, and causes before their symptoms.
//
// Doctor changes nothing, but it writes a temporary file, pings between containers on different hosts, connects to published
// TCP services and to etcd members without sending data, asks the other hosts for their faults, queries the host's name servers
// from the host and from containers, sends ARP requests for the host's address and its gateway, and tests containers' own
// firewalls with an empty datagram. It returns an error only if the host cannot be examined at all.
func Doctor(ctx context.Context, o diag.Options) ([]httpapi.Finding, error) {
	const op = "examine the host"
	e := o.Engine
	x := &examination{options: o, skipped: make(map[string]error), dataDir: e.Config.DataDir, instance: engine.ShortID(e.ID()), defaultNetwork: o.DefaultNetwork}

	x.diskErr = o.SharedDisk().Test(ctx, x.dataDir, diag.DiskTime)
	if errors.Is(x.diskErr, diag.ErrDiskHangs) {
		return x.diskOnly(), nil
	}

	// Just after the daemon's start, give the cluster store the rest of electionTime to answer.
	if e.Shared != nil {
		e.Shared.AwaitFor(ctx, electionTime-time.Since(o.Started), func() bool { return e.Shared.Synced() && !e.Shared.Failing() })
	}

	records := e.Records()
	machine, err := o.Survey(ctx, records, heldPorts(records))
	if err != nil {
		return nil, cnm.Wrap(op, err)
	}
	x.Scene = diag.NewScene(records, machine, o.Engine.Statistics().Firewall)

	var out []httpapi.Finding
	for _, err := range machine.Errors {
		found := httpapi.Finding{Check: "survey", Level: httpapi.LevelWarning, Message: err.Error()}
		if errors.Is(err, os.ErrPermission) {
			found.Fix = "run it as root"
		}
		out = append(out, found)
	}
	skipCheckOnError := func(check string, err error) {
		if err != nil {
			out = append(out, httpapi.Finding{Check: "survey", Level: httpapi.LevelWarning, Message: err.Error()})
			x.skipped[check] = err
		}
	}

	x.differences, err = o.Engine.Repair(ctx, engine.RepairOptions{DryRun: true})
	skipCheckOnError("records", err)
	x.features, err = kernel.Features(ctx)
	skipCheckOnError("features", err)
	x.replaced = replacedDatabase(e.Config.StorePath, o.Database)
	x.readEngine(ctx, e)
	x.readClusterState(ctx, o)

	// x.measure runs the checks that collect their own data. x.all then evaluates every check.
	var group sync.WaitGroup
	group.Go(func() { x.measured = x.measure(ctx) })
	x.sendProbes(ctx, o)
	group.Wait()
	return x.causesFirst(append(out, x.all()...)), nil
}

// diskOnly returns the findings for a host whose disk hangs. The other checks could hang too, on a file or on the lock of an
// operation that waits for the disk.
func (x *examination) diskOnly() []httpapi.Finding {
	x.Scene = diag.NewScene(engine.Records{}, &survey.Report{}, "")
	all := x.checks()
	for i := range all {
		if all[i].name != "disk" {
			all[i].evaluate = func() []complaint { return []complaint{unchecked("the disk hangs")} }
		}
	}
	return x.causesFirst(x.findings(all))
}

// readEngine collects the engine's state.
func (x *examination) readEngine(ctx context.Context, e *engine.Engine) {
	x.ingress, x.portConflicts, x.handsOver, x.floating = e.IngressTrouble(), e.PortConflicts(), e.HandsOver(), e.FloatingAddresses()
	x.routed = routedComplaints(e.Config.RoutedAddresses, x.floating)
	x.remoteEndpoints, x.connectionUse = remoteEndpoints(e), diag.ConnectionUseOf(ctx, e)
	x.dnsAddress, x.losses, x.storePath = e.Config.DNS.Unmap(), e.Losses(), e.Config.StorePath
}

// sendProbes runs the measurements that send packets, and stores their results in x. They run concurrently, because
// each one times out if a host is dead.
func (x *examination) sendProbes(ctx context.Context, o diag.Options) {
	e := o.Engine
	x.pingTests = diag.PingTests(o.Engine)
	x.pingTests = x.pingTests[:min(len(x.pingTests), diag.MaxPingTests)]
	x.unpinged = unpingedNetworks(o.Engine, x.pingTests)

	var group sync.WaitGroup
	group.Go(func() { x.etcd = o.Etcd(ctx) })
	group.Go(func() { x.restored = append(replacedNetworks(ctx, e), unpublishedPolicies(ctx, e)...) })
	if o.Forks != nil {
		group.Go(func() { x.forks = o.Forks(ctx) })
	}
	group.Go(func() { x.lacksNameServer = lacksNameServer(ctx, o) })
	const measureLossOnAllPaths = true
	group.Go(func() { diag.RunPings(ctx, x.pingTests, measureLossOnAllPaths) })

	x.cluster.findLagging(ctx, e)
	x.cluster.findLoneTunnels(e)
	x.cluster.inquiries = x.cluster.inquire(ctx, o)
	x.tryServices(ctx, e) // after the inquiry, because a host keeps only its latest answer to each asker
	group.Wait()

	if x.cluster.Member {
		// Read these again, because they may have changed while the probes ran.
		x.cluster.Peers = e.Agent.Peers()
		x.cluster.Outage = e.Shared.Outage()
		x.obstacles = x.findObstacles(ctx)
		x.explainLostPings(ctx)
	}
}

// CheckFirewall runs only the checks of [Doctor] that look for other programs' firewall rules that drop container or
// cluster traffic. It is quick, and sends no packets to containers.
func CheckFirewall(ctx context.Context, o diag.Options) ([]httpapi.Finding, error) {
	x, err := examineFirewall(ctx, o)
	if err != nil {
		return nil, err
	}
	return x.findings(slices.DeleteFunc(x.checks(), func(c doctorCheck) bool {
		return c.name != "foreign-chains" && c.name != "cluster-ports"
	})), nil
}

// CheckClusterPorts checks only that the host's firewall admits cluster traffic from the given addresses, of which there
// must be at least one. Neither this host nor those need to be in a cluster yet.
func CheckClusterPorts(ctx context.Context, o diag.Options, from []netip.Addr) ([]httpapi.Finding, error) {
	x, err := examineFirewall(ctx, o)
	if err != nil {
		return nil, err
	}
	if len(x.Machine.Errors) > 0 { // an incomplete survey may lack the rules that block the ports
		return nil, cnm.Wrap("examine the host", errors.Join(x.Machine.Errors...))
	}

	if !x.cluster.Member { // it has no cluster address yet, so assume the source address of its route to the others
		x.underlay.address = cmp.Or(o.Engine.Source(ctx, from[0]), x.underlay.address)
	}
	for _, address := range from {
		if address.Is6() != x.underlay.address.Is6() {
			return nil, cnm.E("check the cluster ports", cnm.Invalid,
				fmt.Errorf("%s and this host's address %s are of different IP families", address, x.underlay.address))
		}
	}

	// Check for exactly these senders, instead of the cluster's current hosts.
	x.underlay.senders = x.findSenders(ctx, o.Engine, from)
	x.underlay.unknownSenders = false

	check := doctorCheck{name: "cluster-ports", fine: "no firewall rule drops these hosts' traffic", evaluate: x.closedClusterPorts}
	return x.findings([]doctorCheck{check}), nil
}

// examineFirewall collects only the data that the firewall checks need.
func examineFirewall(ctx context.Context, o diag.Options) (*examination, error) {
	records := o.Engine.Records()
	machine, err := survey.Take(ctx, survey.Options{HostNamespace: o.Engine.Config.HostNamespace, Bus: o.Bus, PathOnly: true, Firewalld: true})
	if err != nil {
		return nil, cnm.Wrap("examine the host", err)
	}

	x := &examination{Scene: diag.NewScene(records, machine, o.Engine.Statistics().Firewall), dnsAddress: o.Engine.Config.DNS.Unmap()}
	x.readClusterState(ctx, o)
	if len(x.foreignChains("input")) > 0 { // only the check of other programs' input chains needs to know about etcd
		x.etcd = o.Etcd(ctx)
	}
	return x, nil
}

// readClusterState sets x.cluster and x.underlay. It also sets x.namespace, if the engine manages this process's own
// network namespace.
func (x *examination) readClusterState(ctx context.Context, o diag.Options) {
	x.cluster.ClusterState = diag.ClusterStateOf(o.Engine)
	x.readUnderlay(ctx, o.Engine)
	if apiconn.InNamespace(o.Engine.HostNamespace()) {
		x.namespace = apiconn.Namespace()
	}
}

func (x *examination) all() []httpapi.Finding { return x.findings(x.checks()) }

func (x *examination) findings(of []doctorCheck) []httpapi.Finding {
	var out []httpapi.Finding
	for _, c := range of {
		for _, f := range x.result(c) {
			finding := httpapi.Finding{Check: c.name, Level: f.level, Message: cnm.ShortenIDs(f.message), Fix: cnm.ShortenIDs(f.fix)}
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

// unchecked returns the note for a check that could not get its data, and so must not be shown as passed.
func unchecked(format string, values ...any) complaint {
	return inform("", "not checked: "+format, values...)
}

func inform(fix, format string, values ...any) complaint {
	return complaint{level: httpapi.LevelInfo, message: fmt.Sprintf(format, values...), fix: fix}
}
