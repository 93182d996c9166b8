// Package bundle writes support bundles.
package bundle

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/diag/doctor"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/util/atomicfile"
)

// Timeouts for collecting parts of a support bundle.
const (
	programTime = 5 * time.Second
	// eventTime is how long to read the engine's event stream. It is short because past events arrive immediately.
	eventTime = 200 * time.Millisecond
)

// Dump writes a support bundle: a gzipped tar file with the engine's records, the network state of the host and of each
// container, and Doctor's findings. Anything that could not be read is listed in errors.txt. The bundle contains the
// names and addresses of networks and containers, but hides values whose names suggest a secret.
//
// An error means that writing failed and the bundle is incomplete.
func Dump(ctx context.Context, o diag.Options, to io.Writer) error {
	zip := gzip.NewWriter(to)
	b := &bundle{options: o, archive: tar.NewWriter(zip), now: time.Now()}
	b.records = o.Engine.Records()
	b.controller(ctx)
	b.machine(ctx)
	b.containers(ctx)
	b.file("errors.txt", []byte(strings.Join(b.problems, "")))
	return cnm.Wrap("write support bundle", errors.Join(b.err, b.archive.Close(), zip.Close()))
}

// bundle is a support bundle being written.
type bundle struct {
	options  diag.Options
	records  engine.Records
	archive  *tar.Writer
	now      time.Time
	problems []string
	err      error // first write error
}

// folder is the top-level directory in the archive.
const folder = "libnetwork/"

func (b *bundle) file(name string, content []byte) {
	if b.err != nil {
		return
	}
	header := &tar.Header{Name: folder + name, Mode: 0o600, Size: int64(len(content)), ModTime: b.now, Typeflag: tar.TypeReg}
	if b.err = b.archive.WriteHeader(header); b.err == nil {
		_, b.err = b.archive.Write(content)
	}
}

// problem adds a line to errors.txt.
func (b *bundle) problem(name string, err error) {
	b.problems = append(b.problems, fmt.Sprintf("%s: %s\n", name, strings.ReplaceAll(err.Error(), "\n", "; ")))
}

// json adds a value as a JSON file. If err is not nil, it records that too.
func (b *bundle) json(name string, value any, err error) {
	if err != nil {
		b.problem(name, err)
	}
	content, err := json.MarshalIndent(value, "", "  ")
	if err != nil {
		b.problem(name, err)
		return
	}
	b.file(name, append(content, '\n'))
}

func (b *bundle) text(name, content string, err error) {
	if err != nil {
		b.problem(name, err)
	}
	if content != "" {
		b.file(name, []byte(content))
	}
}

// controller adds the engine's version, settings, records and other state.
func (b *bundle) controller(ctx context.Context) {
	o := b.options
	b.json("info.json", map[string]any{
		"version": o.Version, "controller": o.Engine.ID(), "time": b.now, "pid": os.Getpid(), "go": runtime.Version(),
		"system": runtime.GOOS + "/" + runtime.GOARCH, "processors": runtime.NumCPU(),
		"drivers": o.Engine.Drivers(), "ipamDrivers": o.Engine.IPAMs(),
	}, nil)
	settings, err := concealSettings(o.Settings)
	b.json("config.json", settings, err)
	b.json("records.json", withoutSecrets(b.records), nil)
	b.json("statistics.json", o.Engine.Statistics(), nil)
	b.json("events.json", b.events(ctx), nil)
	differences, err := o.Engine.Repair(ctx, engine.RepairOptions{DryRun: true})
	b.json("differences.json", differences, err)
	findings, err := doctor.Doctor(ctx, o)
	b.json("findings.json", findings, err)
	addresses := make(map[string][]engine.SubnetUse)
	for _, n := range b.records.Networks {
		use, err := o.Engine.AddressUse(n.ID)
		if err != nil {
			b.problem("addresses.json", err)
			continue
		}
		addresses[n.Name] = use
	}
	b.json("addresses.json", addresses, nil)
	var goroutines bytes.Buffer
	// Debug level 2 prints stacks as a panic does, with each goroutine's wait time.
	err = pprof.Lookup("goroutine").WriteTo(&goroutines, 2)
	b.text("goroutines.txt", goroutines.String(), err)
	if build, ok := debug.ReadBuildInfo(); ok {
		b.text("build.txt", build.String(), nil)
	}
}

// events returns the past events that the engine has kept.
func (b *bundle) events(ctx context.Context) []engine.Event {
	ctx, cancel := context.WithTimeout(ctx, eventTime)
	defer cancel()
	var out []engine.Event
	for e := range b.options.Engine.Events(ctx, 0) {
		out = append(out, e)
	}
	return out
}

// machine adds the host's network and system state.
func (b *bundle) machine(ctx context.Context) {
	host := b.options.Engine.Config.HostNamespace
	report, err := b.options.Survey(ctx, b.records, nil)
	if err != nil {
		b.problem("host", err)
		return
	}
	for _, err := range report.Errors {
		b.problem("host", err)
	}
	b.text("host/network.txt", spaceText(report.Host), nil)
	b.json("host/machine.json", struct {
		Release                     string
		Abilities                   []survey.Ability
		Sysctls                     map[string]string
		Chains                      []survey.Chain
		Hints                       []string
		UserRules                   int
		Firewalld                   bool
		Connections, MaxConnections int
		Sockets                     []survey.Port
		Programs                    map[string]string
		Folders                     []survey.Folder
	}{
		report.Release, report.Abilities, report.Sysctls, report.Chains, report.Hints, report.UserRules, report.Firewalld,
		report.Connections, report.MaxConnections, report.Sockets, report.Programs, report.Folders,
	}, nil)
	rules, err := survey.Rules(ctx, host)
	b.text("host/filter.txt", rules, err)
	b.text("host/intents.txt", intentsText(b.records), nil)
	for _, program := range []struct{ file, name, arguments string }{
		{"host/nft.txt", "nft", "list ruleset"}, {"host/iptables.txt", "iptables-save", ""}, {"host/ip6tables.txt", "ip6tables-save", ""},
		{"host/iptables-legacy.txt", "iptables-legacy-save", ""}, {"host/ip6tables-legacy.txt", "ip6tables-legacy-save", ""},
	} {
		if path := report.Programs[program.name]; path != "" {
			b.program(ctx, program.file, host, path, strings.Fields(program.arguments)...)
		}
	}
	resolvConf, err := os.ReadFile(b.options.ResolvConfPath())
	b.text("host/resolv.conf", string(resolvConf), err)
}

// program runs a command in a network namespace, and adds its output to the bundle.
func (b *bundle) program(ctx context.Context, file, namespace, path string, arguments ...string) {
	ctx, cancel := context.WithTimeout(ctx, programTime)
	defer cancel()
	out, err := survey.Run(ctx, namespace, path, arguments...)
	b.text(file, string(out), err)
}

// largestFile is the maximum size of a container's hosts or resolv.conf file in a bundle, in bytes. A larger file is
// recorded as an error. The engine reads these files with the same limit.
const largestFile = 1 << 20

// containers adds the network state of each container's namespace.
func (b *bundle) containers(ctx context.Context) {
	for _, rec := range b.records.Sandboxes {
		if !rec.Namespace.Entered() {
			continue
		}
		at := "containers/" + fileName(rec.ContainerID) + "/"
		space, err := survey.Look(ctx, rec.Namespace.Path)
		b.text(at+"network.txt", spaceText(space), err)
		sockets, err := survey.Sockets(ctx, rec.Namespace.Path)
		b.json(at+"sockets.json", sockets, err)
		e := b.options.Engine
		traffic, err := e.InterfaceStatistics(ctx, rec.ID)
		b.json(at+"statistics.json", map[string]any{"interfaces": traffic, "resolver": e.ResolverStatistics(rec.ID)}, err)
		for name, path := range map[string]string{"hosts": rec.HostsPath, "resolv.conf": rec.ResolvConfPath} {
			if path != "" {
				content, err := atomicfile.Read(path, largestFile)
				b.text(at+name, string(content), err)
			}
		}
	}
}

// fileName turns an ID into a safe file name that cannot escape its directory in the archive.
func fileName(id string) string {
	name := strings.Map(func(r rune) rune {
		if strings.ContainsRune(`/\:`, r) || r < ' ' {
			return '_'
		}
		return r
	}, id)
	if strings.Trim(name, ".") == "" {
		return "_" + name
	}
	return name
}

// spaceText formats a namespace's links, addresses, routes and neighbours, one per line.
func spaceText(s survey.Space) string {
	var out strings.Builder
	for _, l := range s.Links {
		state := "down"
		if l.Up {
			state = "up"
		}
		fmt.Fprintf(&out, "link %s %s mtu %d %s mac %s", l.Name, cmp.Or(l.Kind, "physical"), l.MTU, state, l.MAC)
		if l.Master != "" {
			fmt.Fprintf(&out, " master %s", l.Master)
		}
		if l.Alias != "" {
			fmt.Fprintf(&out, " alias %q", l.Alias)
		}
		out.WriteByte('\n')
		for _, address := range l.Addresses {
			fmt.Fprintf(&out, "  address %s\n", address)
		}
	}
	for _, r := range s.Routes {
		fmt.Fprintf(&out, "route %s", r.Destination)
		if r.Gateway.IsValid() {
			fmt.Fprintf(&out, " via %s", r.Gateway)
		}
		fmt.Fprintf(&out, " dev %s metric %d\n", r.Link, r.Metric)
	}
	for _, n := range s.Neighbors {
		fmt.Fprintf(&out, "neighbour %s dev %s mac %s %s\n", n.Address, n.Link, cmp.Or(n.MAC, "-"), n.State)
	}
	return out.String()
}

// intentsText formats the desired firewall rules, one per line, sorted by the network or endpoint that they belong to.
func intentsText(records engine.Records) string {
	var lines []string
	var owners []string
	for _, n := range records.Networks {
		owners = append(owners, n.Owner())
	}
	for _, ep := range records.Endpoints {
		owners = append(owners, ep.Owner())
	}
	for _, owner := range owners {
		for _, p := range records.Parts(owner) {
			for _, i := range p.Intents {
				lines = append(lines, owner+": "+i.String()+"\n")
			}
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}
