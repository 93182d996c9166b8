package doctor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/cluster/hoststate"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/echo"
	"github.com/docker/libnetwork/internal/kernel/survey"
)

// This file asks other hosts for their faults. Only a host itself can see that its disk fails, and only another host can see
// that a firewall in front of it drops a port.

const (
	// askedDiskTime is the timeout of the disk test when another host requests it. It is shorter than diag.DiskTime, because that host is
	// waiting for the reply.
	askedDiskTime = 2 * time.Second
	// inquiryTime is how long doctor waits for other hosts to report their faults.
	inquiryTime = askedDiskTime + diag.AnswerTime
	// maxFaults limits the faults that are taken from one host.
	maxFaults = 3
	// maxSkew is the largest difference between two hosts' clocks that is not reported. It is far above the time that an answer takes.
	maxSkew = 5 * time.Minute
)

// faultReport is a host's answer to HostQuestion.Faults.
type faultReport struct {
	// Checked is false if the host has not answered, or its daemon is still starting.
	Checked bool     `json:"checked"`
	Faults  []string `json:"faults,omitempty"`
	// Routed is true if the host has an IPv4 default route.
	Routed bool `json:"routed,omitempty"`
	// TunnelEnd is the result of checking the host's end of the tunnel to the asker, or nil.
	TunnelEnd *diag.Obstacle `json:"tunnel_end,omitempty"`
	// HasNameServer is true if the host's resolv.conf names one.
	HasNameServer bool `json:"has_name_server,omitempty"`
	// Lacks names the cluster networks that the host cannot use.
	Lacks []string `json:"lacks,omitempty"`
	// Now is the time by the host's clock.
	Now time.Time `json:"now,omitzero"`
}

// inquiry holds another host's fault report, and the results of connecting to that host.
type inquiry struct {
	faultReport
	asked, answered bool
	// lost has the TCP ports of the host's etcd member at which connections got no answer.
	lost []uint16
	// alive is true if the host has answered a connection or a probe, so that lost ports are not explained by its being off.
	alive bool
	// elsewhere is true if the host answers through the tunnel, but not at its recorded address, which may therefore have changed.
	elsewhere bool
}

// AnswerHosts registers the handlers for diagnostic requests from other hosts: connectivity measurements, packet traces,
// test connections and this host's faults.
func AnswerHosts(o diag.Options) {
	if shared := o.Engine.Shared; shared != nil {
		store.Handle(shared.Requests, "faults", (&reporter{Options: o}).report)
	}
	diag.AnswerTests(o, why.Receive)
}

// reporter answers requests for this host's faults. It keeps the result briefly, because any host may ask, and each examination
// writes to the disk.
type reporter struct {
	diag.Options
	mu   sync.Mutex // held during an examination; guards the fields below
	last faultReport
	at   time.Time
}

func (r *reporter) report(ctx context.Context, asker string, _ bool) faultReport {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.at) > diag.MeasuredFor {
		r.last = ownFaults(ctx, r.Options)
		r.at = time.Now()
	}

	out := r.last
	servers, _ := r.NameServers()                                                             // after an error, there are none
	out.Now, out.Routed, out.HasNameServer = time.Now(), r.RoutesAnywhere(), len(servers) > 0 // the asker compares these with its own
	if len(out.Faults) == 0 {
		out.TunnelEnd = r.ReportTunnelEnd(ctx, asker, "")
	}
	return out
}

// ownFaults runs the checks whose failure other hosts can notice. Their messages name no container or local network, since a worker
// may ask.
func ownFaults(ctx context.Context, o diag.Options) faultReport {
	e := o.Engine
	// The empty Scene lets checkDisk run without a survey, which could block if the disk hangs.
	x := &examination{options: o, Scene: diag.NewScene(engine.Records{}, &survey.Report{}, ""), dataDir: e.Config.DataDir, instance: engine.ShortID(e.ID())}
	x.diskErr = o.SharedDisk().Test(ctx, x.dataDir, askedDiskTime)
	if errors.Is(x.diskErr, diag.ErrDiskHangs) {
		return reportOf(x.checkDisk())
	}

	machine, err := survey.Take(ctx, survey.Options{
		HostNamespace: e.Config.HostNamespace, Bus: o.Bus, PathOnly: true, Firewalld: true, Folders: []string{x.dataDir},
	})
	if err != nil {
		return faultReport{}
	}
	x.Scene = diag.NewScene(e.Records(), machine, o.Engine.Statistics().Firewall)
	x.readClusterState(ctx, o)

	ended, cancel := context.WithCancel(ctx)
	cancel() // read this host's own state, and wait for no etcd member
	x.etcd = o.Etcd(ended)
	if x.etcd != nil { // a file that has been repaired explains nothing
		x.etcd.Damage = slices.DeleteFunc(slices.Clone(x.etcd.Damage), func(d membership.Damage) bool { return d.Repaired })
	}

	out := reportOf(slices.Concat(x.checkDisk(), x.checkStoredData(), x.checkIdentity(), x.checkOwnAddress(ctx, e),
		x.divertedTunnel(e), x.closedClusterPorts()))
	out.Lacks = diag.RefusedNetworks(e) // the cluster networks that this host cannot use
	return out
}

func reportOf(found []complaint) faultReport {
	out := faultReport{Checked: true}
	for _, c := range found {
		if c.level != httpapi.LevelInfo {
			out.Faults = append(out.Faults, c.message)
		}
	}
	return out
}

// inquire asks the other hosts for their faults, and connects to the ports of the etcd members. It returns the results by host ID.
func (h *clusterHealth) inquire(ctx context.Context, o diag.Options) map[string]inquiry {
	out := make(map[string]inquiry)
	if !h.Member || o.Cluster == nil { // only daemons answer, and this program is none
		return out
	}
	e := o.Engine
	members := o.MemberAddresses()
	ports := make([]inquiry, len(h.Peers))
	var group sync.WaitGroup
	for i, p := range h.Peers {
		if slices.Contains(members, p.Address) && !h.Paths.BehindNAT() {
			group.Go(func() { ports[i] = tryMemberPorts(ctx, e, p, slices.Contains(members, e.Self().Address)) })
		}
	}
	asked, answers := h.askForFaults(ctx, e, members)
	group.Wait()
	for i, p := range h.Peers {
		one := ports[i]
		one.asked = slices.Contains(asked, p.ID)
		if text, answered := answers[p.ID]; answered && json.Unmarshal(text, &one.faultReport) == nil {
			one.answered, one.alive, one.elsewhere = true, true, false
			one.Faults = one.Faults[:min(len(one.Faults), maxFaults)]
			e.Shared.Heard(p.ID)
		}
		out[p.ID] = one
	}
	return out
}

// askForFaults returns the IDs of the hosts that it has asked, and their answers. In a large cluster it asks the etcd members, the
// hosts that are down or behind, and a sample of the others.
func (h *clusterHealth) askForFaults(ctx context.Context, e *engine.Engine, members []netip.Addr) (asked []string, answers map[string]json.RawMessage) {
	var others []string
	for _, p := range h.Peers {
		lags := slices.ContainsFunc(h.lagging, func(l lag) bool { return l.host == p.ID })
		switch {
		case p.Down() && hoststate.Silent(p.Seen): // known to be off
		case p.Down() || lags || slices.Contains(members, p.Address):
			asked = append(asked, p.ID)
		default:
			others = append(others, p.ID)
		}
	}
	rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	if asked = append(asked, others...); len(asked) == 0 || !h.Quorum() {
		return nil, nil
	}
	asked = asked[:min(len(asked), diag.MaxPingTests)]
	ctx, cancel := context.WithTimeout(ctx, inquiryTime)
	defer cancel()
	answers, err := e.Shared.Requests.AskAll(ctx, asked, diag.HostQuestion{Faults: true})
	if err != nil { // the request may not have reached them
		return nil, nil
	}
	return asked, answers
}

// tryMemberPorts connects to the TCP ports that this host needs on an etcd member's host. Only another member needs the peer port.
func tryMemberPorts(ctx context.Context, e *engine.Engine, p agent.Peer, asMember bool) (out inquiry) {
	limited, cancel := context.WithTimeout(ctx, diag.ConnectTime)
	defer cancel()
	ports := []uint16{membership.JoinPort, membership.StorePort}
	if asMember {
		ports = append(ports, membership.PeerPort)
	}
	errs := make([]error, len(ports))
	var group sync.WaitGroup
	for i, port := range ports {
		group.Go(func() { errs[i] = connectDespiteLoss(limited, e, netip.AddrPortFrom(p.Address, port)) })
	}
	for _, tunnel := range e.View().Self().IngressTunnels {
		if !out.alive {
			out.alive, _ = e.Probe(limited, p.ID, tunnel.Encrypted) // an error is no sign of life
		}
	}
	group.Wait()
	for i, err := range errs {
		if err == nil || errors.Is(err, syscall.ECONNREFUSED) {
			out.alive = true
		} else {
			out.lost = append(out.lost, ports[i])
		}
	}
	if out.alive && len(out.lost) == len(ports) {
		trips, err := echo.Ask(ctx, e.HostNamespace(), []echo.Request{{To: p.Address, Size: diag.ShortPacket}})
		out.elsewhere = err == nil && trips[0] == 0
	}
	return out
}

// connectDespiteLoss starts further connections until one has a result, so that a few lost packets do not look like a closed
// port. The context must have a deadline.
func connectDespiteLoss(ctx context.Context, e *engine.Engine, to netip.AddrPort) error {
	const most = 10
	var group sync.WaitGroup
	defer group.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan error, most)
	for range most {
		group.Go(func() { results <- e.Connect(ctx, to) })
		select {
		case err := <-results:
			return err
		case <-time.After(diag.ConnectTime / most):
		}
	}
	return <-results
}

// memberOn returns the etcd member that a host runs, or nil.
func (x *examination) memberOn(p agent.Peer) *membership.MemberHealth {
	for i := 0; x.etcd != nil && i < len(x.etcd.Members); i++ {
		if x.etcd.Members[i].Address == p.Address {
			return &x.etcd.Members[i]
		}
	}
	return nil
}

// faultsOf returns the known causes of trouble with another host.
func (x *examination) faultsOf(p agent.Peer) (out []complaint) {
	name, found, member := diag.Plain(p.Name), x.cluster.inquiries[p.ID], x.memberOn(p)
	if p.Down() && found.TunnelEnd != nil && found.TunnelEnd.What != "" {
		found.Faults = []string{found.TunnelEnd.What}
	}
	for _, fault := range found.Faults {
		out = append(out, warn(diag.DoctorThere, "host %q reports: %s", name, diag.Plain(fault)))
	}
	if skew := time.Until(found.Now); !found.Now.IsZero() && skew.Abs() > maxSkew {
		way := map[bool]string{false: "behind", true: "ahead of"}[skew > 0]
		out = append(out, warn("set the wrong one, as with NTP", "the clock of host %q is %s %s this host's", name, skew.Abs().Round(time.Minute), way))
	}
	if member == nil {
		return out
	}
	if member.CertificateExpired {
		out = append(out, warn(fixClocks, "the clock of host %q or of this host is wrong: one finds the other's certificate out of date", name))
	}
	detour := member.Err == nil && slices.Contains(found.lost, membership.StorePort) // through another host's join server
	switch {
	case !found.alive || len(found.lost) == 0 || detour || x.obstacles[p.ID] != (diag.Obstacle{}):
	case found.elsewhere:
		out = append(out, x.symptom(warn(fixMoved, "host %q answers through the tunnel, but neither connections nor pings at its address %s", name, p.Address)))
	default:
		ports := diag.PortList(found.lost)
		out = append(out, warn(fmt.Sprintf("check that both hosts and a provider's firewall between them admit TCP ports %d-%d", membership.JoinPort, membership.PeerPort),
			"connections to TCP port %s of host %q get no answer, although it runs an etcd member and answers otherwise", ports, name))
	}
	return out
}

// checkPeerFaults reports the faults that other hosts find in themselves, and the ports of their etcd members that do not answer.
func (x *examination) checkPeerFaults() (out []complaint) {
	var unknown []string
	for _, p := range x.cluster.Peers {
		out = append(out, x.faultsOf(p)...)
		if lacks := x.cluster.inquiries[p.ID].Lacks; len(lacks) > 0 {
			out = append(out, warn(diag.DoctorThere, "host %q cannot use these networks, and does not serve their published ports: %s", diag.Plain(p.Name), diag.Plain(strings.Join(lacks, ", "))))
		}
		if !x.cluster.inquiries[p.ID].Checked {
			unknown = append(unknown, p.Name)
		}
	}
	if len(unknown) > 0 {
		out = append(out, unchecked("there is no report from %s", diag.Plain(strings.Join(unknown, ", "))))
	}
	return out
}

// withKnownCause adds the first fault of the host that isHost selects to a finding about it. It also replaces the
// finding's general advice.
func (x *examination) withKnownCause(c complaint, isHost func(agent.Peer) bool) complaint {
	if i := slices.IndexFunc(x.cluster.Peers, isHost); i >= 0 {
		if causes := x.faultsOf(x.cluster.Peers[i]); len(causes) > 0 {
			c.message, c.fix = c.message+"; "+causes[0].message, causes[0].fix
		}
	}
	return c
}
