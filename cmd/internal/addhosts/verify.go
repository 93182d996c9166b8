package addhosts

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// Hosts have tunnels only while the cluster has an encrypted network, so the check brings its own. Its name is fixed, so
// that the next run removes one that an interrupted run has left.
const (
	createNetwork = "dnet network inspect dnet-cluster-add >/dev/null 2>&1 || " +
		"dnet network create --driver overlay dnet-cluster-add"
	removeNetwork = "! dnet network inspect dnet-cluster-add >/dev/null 2>&1 || dnet network rm dnet-cluster-add"
)

const providerAdvice = "a firewall outside the hosts, such as the provider's, must allow %s between them"

// probePorts connects to the $ports of $address, and prints the first one that neither accepts nor refuses the
// connection. It prints "unknown" if the host lacks a program.
const probePorts = `for port in $ports; do
	answer=$(timeout 10 bash -c 'exec 3<>"/dev/tcp/$0/$1"' "$address" "$port" 2>&1 </dev/null) && continue
	case $?:$answer in
	*"Connection refused"*) ;;
	127:*) echo unknown; exit ;;
	*) echo "$port"; exit ;;
	esac
done`

// checkPorts checks that no firewall blocks the inviter's connections to a host's TCP ports before the host joins. A
// blocked port would otherwise show only later, when the host fails to become an etcd member. Nothing listens on the
// ports yet, so "connection refused" counts as success. The inviter connects, because the firewalls need not admit the
// machine on which this command runs.
func (o Options) checkPorts(ctx context.Context, inviter *host, address netip.Addr) error {
	var ports []string
	for port := firstTCP; port <= lastTCP; port++ {
		ports = append(ports, strconv.Itoa(port))
	}

	variables := fmt.Sprintf("address=%s ports='%s'\n", address, strings.Join(ports, " "))
	answer, _, err := runScript(ctx, o.Shell, inviter.target, variables+probePorts, nil)
	if err != nil {
		return fmt.Errorf("test its ports from %s: %w", inviter.name, err)
	}

	switch blocked := strings.TrimSpace(answer); blocked {
	case "":
	case "unknown":
		o.Notef("warning: %s lacks bash or timeout, so the TCP ports of %s are not tested\n", inviter.name, address)
	default:
		return fmt.Errorf("TCP port %s of %s does not answer; "+providerAdvice+", and so must the host's own rules",
			blocked, address, portsText())
	}
	return nil
}

// reportWithoutTunnels ends a run that has added no host to the first one, and so has no tunnel to test.
func (o Options) reportWithoutTunnels(ctx context.Context, f *fleet) {
	for _, warning := range o.firewallWarnings(ctx, f) {
		o.Notef("warning: %s\n", warning)
	}

	if f.isAlone() {
		o.Printf("The cluster has one host, which needs no open cluster port.\n")
	} else {
		o.Printf("The cluster has %d hosts.\n", len(f.local.cluster))
	}
}

// verifyTunnels checks that the tunnels between the added hosts and all others carry traffic.
func (o Options) verifyTunnels(ctx context.Context, f *fleet, p plan) error {
	o.Notef("checking the tunnels\n")
	var addedAddresses []netip.Addr
	for _, h := range p.added {
		addedAddresses = append(addedAddresses, p.addresses[h])
	}

	v, awaitErr := o.awaitTunnels(ctx, p.inviter, addedAddresses)
	_, _, removeErr := runScript(ctx, o.Shell, p.inviter.target, removeNetwork, nil) // awaitTunnels may have created it
	if err := errors.Join(awaitErr, removeErr); err != nil {
		return cnm.E("check the tunnels", cnm.Unavailable, err)
	}

	for _, warning := range slices.Concat(v.warnings, o.firewallWarnings(ctx, f)) {
		o.Notef("warning: %s\n", warning)
	}
	switch {
	case len(v.faults) > 0:
		return cnm.E("", cnm.Unavailable, fmt.Errorf(
			"%s\nthe hosts have joined, but their containers cannot reach each other; "+providerAdvice,
			strings.Join(v.faults, "\n"), portsText()))
	case v.untested > 0:
		o.Printf("The cluster has %d hosts. %d tunnels could not be tested; see: dnet cluster top\n", v.hosts, v.untested)
	default:
		o.Printf("The cluster has %d hosts, and its tunnels carry traffic.\n", v.hosts)
	}
	return nil
}

// awaitTunnels measures the added hosts' tunnels until all carry traffic or o.Patience has passed, and returns the last
// result. If the first measurement does not pass, it creates an overlay network, because tunnels exist only while there
// is one. The caller must remove that network.
func (o Options) awaitTunnels(ctx context.Context, inviter *host, addedAddresses []netip.Addr) (verdict, error) {
	deadline := time.Now().Add(o.Patience)
	for round := 0; ; round++ {
		v, err := o.measureTunnels(ctx, inviter, addedAddresses)
		allWork := err == nil && len(v.faults) == 0 && v.untested == 0
		timedOut := round > 0 && time.Now().After(deadline) // measure at least once with the network
		if allWork || timedOut {
			return v, err
		}

		if round == 0 {
			_, _, err = runScript(ctx, o.Shell, inviter.target, createNetwork, nil)
		} else {
			err = backoff.Sleep(ctx, time.Second)
		}
		if err != nil {
			return v, err
		}
	}
}

// verdict is the state of the tunnels that concern the new hosts.
type verdict struct {
	faults, warnings []string
	// untested counts the pairs of hosts without a result, as in a large cluster.
	hosts, untested int
}

// measureTunnels has the inviter test the cluster's tunnels once, and judges those of the added hosts.
func (o Options) measureTunnels(ctx context.Context, inviter *host, addedAddresses []netip.Addr) (verdict, error) {
	text, _, err := runScript(ctx, o.Shell, inviter.target, "dnet cluster top --once --format json", nil)
	if err != nil {
		return verdict{}, err
	}

	var reach httpapi.ClusterReach
	if err := json.Unmarshal([]byte(text), &reach); err != nil {
		return verdict{}, err
	}
	return judgeTunnels(reach, addedAddresses), nil
}

// judgeTunnels evaluates a reachability report for the added hosts. It ignores faults between two other hosts.
func judgeTunnels(reach httpapi.ClusterReach, addedAddresses []netip.Addr) verdict {
	const etcdClientPort = firstTCP + 1

	v := verdict{hosts: len(reach.Hosts)}
	for _, address := range addedAddresses {
		answered := func(h httpapi.ReachHost) bool { return h.Address == address && h.Measured }
		if !slices.ContainsFunc(reach.Hosts, answered) {
			v.faults = append(v.faults,
				fmt.Sprintf("the host at %s does not answer through etcd, on TCP port %d", address, etcdClientPort))
		}
	}

	for i, a := range reach.Hosts {
		// A host behind NAT may need a relay even if no firewall blocks it.
		unexpectedlyRelayed := a.Path == httpapi.PathRelayed && !a.NAT
		if unexpectedlyRelayed && slices.Contains(addedAddresses, a.Address) {
			v.warnings = append(v.warnings,
				fmt.Sprintf("UDP ports %d-%d of %s are blocked, so its traffic takes a relay, which is slower",
					firstUDP, lastUDP, a.Name))
		}
		for _, b := range reach.Hosts[i+1:] {
			eitherIsAdded := slices.Contains(addedAddresses, a.Address) || slices.Contains(addedAddresses, b.Address)
			if eitherIsAdded && a.Measured && b.Measured { // only hosts that have answered have test results
				v.judgePair(reach.Pairs, a, b)
			}
		}
	}
	return v
}

// judgePair adds a fault for each direction between two hosts in which packets are lost. It counts the pair as untested
// unless both directions have a result.
func (v *verdict) judgePair(pairs []httpapi.ReachPair, a, b httpapi.ReachHost) {
	tested := 0
	for _, way := range []struct{ from, to httpapi.ReachHost }{{from: a, to: b}, {from: b, to: a}} {
		i := slices.IndexFunc(pairs, func(p httpapi.ReachPair) bool { return p.From == way.from.ID && p.To == way.to.ID })
		if i < 0 {
			continue
		}
		tested++
		if !pairs[i].Arrives {
			v.faults = append(v.faults,
				fmt.Sprintf("UDP port %d of %s receives nothing from %s", pairs[i].Port, way.to.Name, way.from.Name))
		}
	}

	if tested < 2 {
		v.untested++
	}
}

// firewallWarnings runs "dnet doctor" on the local and the named hosts, and returns its warnings about firewall rules
// that still drop traffic. They are only advice, so a host that fails to answer is skipped.
func (o Options) firewallWarnings(ctx context.Context, f *fleet) []string {
	hosts := f.hostsToSetUp()
	warningsByHost := make([][]string, len(hosts))
	forEachHost(hosts, func(h *host) {
		var findings []httpapi.Finding
		text, _, err := runScript(ctx, o.Shell, h.target, "dnet doctor --format json || true", nil)
		if err != nil {
			return
		}
		_ = json.Unmarshal([]byte(text), &findings) // an unreadable answer has no findings

		i := slices.Index(hosts, h)
		for _, finding := range findings {
			hasFirewallFix := finding.RunIn != "" // set only for the fixes that "doctor --fix" runs
			if finding.Level == httpapi.LevelWarning && hasFirewallFix {
				warningsByHost[i] = append(warningsByHost[i],
					fmt.Sprintf("%s: %s; to allow that, run there: dnet doctor --fix", h.name, finding.Message))
			}
		}
	})
	return slices.Concat(warningsByHost...)
}
