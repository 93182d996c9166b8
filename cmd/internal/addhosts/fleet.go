package addhosts

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/docker/libnetwork/cmd/internal/sshlogin"
	"github.com/docker/libnetwork/httpapi"
)

// host is a machine and its state.
type host struct {
	// name is the host's name in messages. target is its SSH destination, which is zero for this machine.
	name   string
	target sshlogin.Target
	// addressFlag is the host's value of --address.
	addressFlag string
	// user is the account that will use dnet there, if it differs from the login user.
	user  string
	facts facts
	// natAddress is the public address that SSH shows for the host, if none of its interfaces has that.
	natAddress netip.Addr
	// portsChecked is true if its daemon has judged its firewall, and portsClosed if that blocks another host.
	portsChecked bool
	portsClosed  bool
	// cluster lists the hosts of its cluster, if it is in one.
	cluster []httpapi.Host
	// err says why the facts are unknown.
	err error
}

// operand returns the word by which a command line names the host.
func (h *host) operand() string { return cmp.Or(h.target.String(), "localhost") }

func (h *host) inCluster() bool { return len(h.cluster) > 0 }

// hasQuorum reports whether the host's cluster has quorum. It is also true for a host that is in no cluster.
func (h *host) hasQuorum() bool { return h.ownEntry().Status != httpapi.HostNoQuorum }

// ownEntry returns the host's entry in its cluster, or the zero Host.
func (h *host) ownEntry() httpapi.Host {
	for _, entry := range h.cluster {
		if entry.Self {
			return entry
		}
	}
	return httpapi.Host{}
}

// listsHost reports whether h's cluster has an entry with the ID of other.
func (h *host) listsHost(other *host) bool {
	return slices.ContainsFunc(h.cluster, func(entry httpapi.Host) bool { return entry.ID == other.facts.id })
}

// fleet is all that a plan depends on, apart from the options.
type fleet struct {
	// local is the host on which the command runs, or the one that --host names in its place.
	local *host
	// named are the other hosts of the command line.
	named []*host
	// others are the cluster's remaining hosts. Only their firewalls change, and on request their setting dockerapi.
	others []*host
}

// isOutside reports whether the command runs on a machine that does not join, and so reaches f.local over SSH.
func (f *fleet) isOutside() bool { return f.local.target != sshlogin.Target{} }

// localLooksLikeClient reports whether this machine would join, although it has no daemon, and lacks Docker, root or
// systemd. Its user has then probably forgotten --host.
func (f *fleet) localLooksLikeClient() bool {
	facts := f.local.facts
	isServer := f.local.err == nil && facts.dockerVersion != "" && facts.hasSystemd

	return !f.isOutside() && !facts.daemonRuns() && !isServer
}

// isAlone reports whether the local host is, or will be, the only host of its cluster.
func (f *fleet) isAlone() bool { return len(f.named) == 0 && len(f.local.cluster) <= 1 }

// hostsToSetUp returns this host and the named ones.
func (f *fleet) hostsToSetUp() []*host { return append([]*host{f.local}, f.named...) }

func (f *fleet) allHosts() []*host { return append(f.hostsToSetUp(), f.others...) }

// isHostToSetUp reports whether a cluster entry belongs to the local host or to a host on the command line.
func (f *fleet) isHostToSetUp(entry httpapi.Host) bool {
	return slices.ContainsFunc(f.hostsToSetUp(), func(h *host) bool { return h.facts.id == entry.ID })
}

// newFleet parses the command's arguments and its values of --address. via is Options.Via.
func newFleet(via sshlogin.Target, hosts, addresses []string) (*fleet, error) {
	name, _ := os.Hostname() // only for messages
	f := &fleet{local: &host{name: cmp.Or(name, "this host")}}
	byName := map[string][]*host{"": {f.local}}    // an --address without "HOST=" is for the local host
	seenMachines := make(map[sshlogin.Target]bool) // the keys have no user; the zero key is this machine

	if via != (sshlogin.Target{}) {
		f.local = &host{name: via.String(), target: via}
		seenMachines[machineOf(via)] = true
		for _, name := range slices.Compact([]string{"", via.String(), via.Host}) {
			byName[name] = []*host{f.local}
		}
	}

	for i, text := range hosts {
		target, err := sshlogin.Parse(text)
		if err != nil {
			return nil, fmt.Errorf("host %d: %w", i+1, err)
		}

		if target == via { // a list of all hosts has the first one too
			continue
		}

		h := &host{name: target.String(), target: target}
		machine := machineOf(target)
		if !f.isOutside() && isThisMachine(target) {
			h = f.local
			h.user = target.User
			machine = sshlogin.Target{}
		} else {
			f.named = append(f.named, h)
		}

		if seenMachines[machine] {
			return nil, fmt.Errorf("%s is named twice; give each host one login", target.Host)
		}
		seenMachines[machine] = true

		// --address may name the host in any of these spellings.
		for _, name := range slices.Compact([]string{text, target.String(), target.Host}) {
			byName[name] = append(byName[name], h)
		}
	}

	for _, text := range addresses {
		if err := assignAddress(text, byName); err != nil {
			return nil, fmt.Errorf("--address %q: %w", text, err)
		}
	}
	return f, nil
}

// isThisMachine reports whether a login names the machine on which the command runs. With a port, it may be that of a
// virtual machine.
func isThisMachine(login sshlogin.Target) bool {
	return login.Port == "" && sshlogin.IsHere(login.Host)
}

// machineOf returns the part of a login that identifies the machine.
func machineOf(login sshlogin.Target) sshlogin.Target {
	return sshlogin.Target{Host: strings.ToLower(login.Host), Port: login.Port}
}

// assignAddress parses a value of --address, [HOST=]ADDRESS, and sets that host's addressFlag. byName maps each
// spelling of HOST to the hosts that match it, and "" to the local host.
func assignAddress(text string, byName map[string][]*host) error {
	name, address, found := strings.Cut(text, "=")
	if !found {
		name = ""
		address = text
	}

	matches := byName[name]
	if len(matches) > 1 {
		return fmt.Errorf("both %s and %s match; give the user or the port too", matches[0].name, matches[1].name)
	}
	if len(matches) == 0 || address == "" || matches[0].addressFlag != "" {
		return errors.New("want ADDRESS for this host or HOST=ADDRESS for a named one, once for each")
	}

	matches[0].addressFlag = address
	return nil
}

// forEachHost calls do for all hosts concurrently, and waits for the calls.
func forEachHost(hosts []*host, do func(*host)) {
	var group sync.WaitGroup
	for _, h := range hosts {
		group.Go(func() { do(h) })
	}
	group.Wait()
}
