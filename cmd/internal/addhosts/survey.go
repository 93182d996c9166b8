package addhosts

import (
	"cmp"
	"context"
	_ "embed" // for the scripts
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/docker/libnetwork/cmd/internal/sshlogin"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

//go:embed survey.sh
var surveyScript string //nolint:gochecknoglobals // embed needs a variable

// facts is the output of survey.sh: the values of each key, in order.
type facts map[string][]string

func parseFacts(text string) facts {
	f := make(facts)
	for line := range strings.Lines(text) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		f[key] = append(f[key], value)
	}
	return f
}

func (f facts) has(key string) bool { return len(f[key]) > 0 }

// get returns a key's first value, or "".
func (f facts) get(key string) string { return cmp.Or(f[key]...) }

// address returns a key's first value as an address, which is zero if there is none.
func (f facts) address(key string) netip.Addr {
	address, _ := netip.ParseAddr(f.get(key))
	return address.Unmap()
}

// linkOf returns the interface that has an address, or "".
func (f facts) linkOf(address netip.Addr) string {
	for _, line := range f["address"] {
		if link, is := strings.CutPrefix(line, address.String()+" "); is {
			return link
		}
	}
	return ""
}

// resolve returns the address that the user means by an IP address or an interface.
func (f facts) resolve(text string) (netip.Addr, error) {
	if address, err := netip.ParseAddr(text); err == nil {
		if !address.IsGlobalUnicast() || address.Zone() != "" {
			return netip.Addr{}, fmt.Errorf("--address: other hosts cannot reach %s", address)
		}
		return address.Unmap(), nil
	}
	for _, line := range f["address"] {
		if address, is := strings.CutSuffix(line, " "+text); is {
			return netip.ParseAddr(address)
		}
	}
	return netip.Addr{}, fmt.Errorf("--address: %q is neither an IP address nor an interface that has one", text)
}

// oldDocker reports whether the host's Docker is older than 28. A build from source has no number, and is taken to be recent.
func (f facts) oldDocker() bool {
	major, _, _ := strings.Cut(f.get("docker"), ".")
	number, err := strconv.Atoi(major)
	return err == nil && number < 28
}

// host is a machine and its state.
type host struct {
	// name is the host's name in messages. target is its SSH destination, which is zero for the local machine.
	name   string
	target sshlogin.Target
	// chosen is the host's value of --address. user is the account that will use dnet there, if it differs from the login user.
	chosen, user string
	facts        facts
	// cluster lists the hosts of its cluster, if it is in one.
	cluster []httpapi.Host
	// err says why the facts are unknown.
	err error
}

// self returns the host's own entry in its cluster.
func (h *host) self() httpapi.Host {
	if i := slices.IndexFunc(h.cluster, func(other httpapi.Host) bool { return other.Self }); i >= 0 {
		return h.cluster[i]
	}
	return httpapi.Host{}
}

// lists reports whether other is a member of h's cluster.
func (h *host) lists(other *host) bool {
	return slices.ContainsFunc(h.cluster, func(listed httpapi.Host) bool { return listed.ID == other.facts.get("id") })
}

// survey reads the host's state. first is the address of the machine that runs the command, or zero if it is not known yet.
func (h *host) survey(ctx context.Context, shell Shell, first netip.Addr) {
	script := "user=" + shellcmd.Word(h.user) + " first=\n"
	if first.IsValid() {
		script += "first=" + first.String() + "\n"
	}
	text, _, err := run(ctx, shell, h.target, script+surveyScript, nil)
	h.facts, h.cluster, h.err = parseFacts(text), nil, err
	if err == nil && !h.facts.has("end") {
		h.err = errors.New("its answer is incomplete")
	}
	for _, line := range h.facts["host"] {
		var listed httpapi.Host
		if err := json.Unmarshal([]byte(line), &listed); err != nil {
			h.err = fmt.Errorf("its list of hosts cannot be read: %w", err)
		}
		h.cluster = append(h.cluster, listed)
	}
}

// fleet is all that a plan depends on, apart from the packages.
type fleet struct {
	here *host
	// named are the other hosts of the command line.
	named []*host
	// others are the cluster's remaining hosts. Only their firewalls change.
	others []*host
}

// all returns the hosts that are set up: this one, and the named ones.
func (f *fleet) all() []*host { return append([]*host{f.here}, f.named...) }

func inParallel(hosts []*host, do func(*host)) {
	var group sync.WaitGroup
	for _, h := range hosts {
		group.Go(func() { do(h) })
	}
	group.Wait()
}

// survey reads the state of all hosts.
func (f *fleet) survey(ctx context.Context, shell Shell) {
	f.here.survey(ctx, shell, netip.Addr{})
	first := f.here.self().Address
	if !first.IsValid() {
		first, _ = f.here.facts.resolve(f.here.chosen) // the plan reports the error
	}
	inParallel(f.named, func(h *host) { h.survey(ctx, shell, first) })
	if slices.ContainsFunc(f.named, func(h *host) bool { return len(h.cluster) > 0 && !f.here.lists(h) }) {
		f.here.survey(ctx, shell, netip.Addr{}) // an interrupted run's join may have ended meanwhile
	}
	for _, listed := range f.here.cluster {
		if !listed.NAT && !slices.ContainsFunc(f.all(), func(h *host) bool { return h.facts.get("id") == listed.ID }) {
			listed.Self = true
			f.others = append(f.others, &host{name: cmp.Or(listed.Name, listed.Address.String()), cluster: []httpapi.Host{listed}})
		}
	}
	inParallel(f.others, func(h *host) { h.find(ctx, shell) })
}

// find surveys a cluster host whose SSH destination is unknown. It tries the host's name, which the configuration of ssh may know, and then
// its address. Both are self-reported and could lead to another machine, so the answer must have the expected host ID.
func (h *host) find(ctx context.Context, shell Shell) {
	listed := h.self()
	h.err = errors.New("another machine answers at its name or address")
	for _, name := range []string{listed.Name, listed.Address.String()} {
		target, err := sshlogin.Parse(name)
		if err != nil || target != (sshlogin.Target{Host: name}) {
			continue
		}
		found := host{name: h.name, target: target}
		found.survey(ctx, shell, netip.Addr{})
		if found.err != nil {
			h.err = found.err
		} else if found.self().ID == listed.ID {
			*h = found
			return
		}
	}
}
