package addhosts

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// defaultGroup is the socketgroup of a host that has none.
const defaultGroup = "dnet"

// restartsDocker is the line of "dnet setup docker --dry-run" that announces a restart of Docker.
const restartsDocker = "to take effect: systemctl try-restart docker.service"

// step is one change to one host. It can be repeated.
type step struct {
	host *host
	// text tells the user what the step does, and asks is true if that needs consent.
	text string
	asks bool
	// script runs as root.
	script string
	// upload is the package on the script's standard input, if any. The script then has its $checksum.
	upload string
	// joins is true if the script joins the cluster, and so needs the variables $server and $token.
	joins bool
}

// plan lists the steps that set up the hosts. If there is a refusal, no step may run.
type plan struct {
	steps    []step
	refusals []error
	notes    []string
	// addresses are those of the hosts in the cluster. A host behind NAT has none.
	addresses map[*host]netip.Addr
}

type planner struct {
	plan
	*fleet
	// version is that of this program.
	version  string
	packages []packageFile
}

// makePlan derives each step from the hosts' state, so after an interruption it has exactly the remaining ones.
func makePlan(f *fleet, version string, packages []packageFile) plan {
	p := &planner{plan: plan{addresses: make(map[*host]netip.Addr)}, fleet: f, version: version, packages: packages}
	for _, h := range f.all() {
		if h.err != nil {
			p.refuse(h, h.err)
			continue
		}
		p.refuse(h, p.checkMembership(h))
		p.refuse(h, p.install(h))
		p.refuse(h, p.setUp(h))
	}
	if len(p.refusals) == 0 {
		p.chooseAddresses()
	}
	if len(p.refusals) == 0 {
		p.openFirewalls()
		p.join()
	}
	return p.plan
}

func (p *planner) refuse(h *host, err error) {
	if err != nil {
		p.refusals = append(p.refusals, fmt.Errorf("%s: %w", h.name, err))
	}
}

func (p *planner) notef(format string, args ...any) {
	p.notes = append(p.notes, fmt.Sprintf(format, args...))
}

func (h *host) member() bool { return len(h.cluster) > 0 }

func (p *planner) checkMembership(h *host) error {
	id := h.facts.get("id")
	for _, other := range p.all()[:slices.Index(p.all(), h)] {
		if id != "" && id == other.facts.get("id") {
			return fmt.Errorf("it has the ID of %s; name each host once, and on a cloned machine purge dnet first", other.name)
		}
	}
	switch {
	case id == "" && h.facts.has("credentials"):
		return errors.New("it has been in a cluster, and its daemon does not answer; start that, and run this command again")
	case h == p.here:
		return p.checkInviter()
	case h.member() && p.here.err == nil && !p.here.lists(h):
		return errors.New("it is in another cluster, or was removed from this one; to take it out, run there: dnet cluster leave")
	}
	return nil
}

// checkInviter returns an error if this host cannot admit others.
func (p *planner) checkInviter() error {
	var members []string
	for _, listed := range p.here.cluster {
		if listed.Store {
			members = append(members, listed.Name)
		}
	}
	switch self := p.here.self(); {
	case self.Status == httpapi.HostNoQuorum:
		return errors.New("its cluster has no quorum; see: dnet doctor")
	case !p.here.member(), self.Store, !slices.ContainsFunc(p.named, func(h *host) bool { return !h.member() }):
		return nil
	case len(members) == 0:
		return errors.New("its cluster uses an external store; give the new hosts the same store in their configuration")
	}
	return errors.New("only an etcd member can add hosts; run this command on " + strings.Join(members, " or "))
}

func (p *planner) install(h *host) error {
	f := h.facts
	if has := f.get("version"); has != "" && release(has) != release(p.version) {
		return fmt.Errorf("it has dnet %s, and this command is %s; upgrade the older one first, as with: apt install ./libnetwork-dnet_*.deb", has, p.version)
	}
	running := f.has("id")
	installed := f.has("version") && !f.has("unfinished") && (running || f.has("unit"))
	// If the daemon runs without a systemd unit, or a cluster member's unit is disabled, assume that the operator wants it that way.
	arranged := f.has("enabled") || !f.has("unit") || h.member()
	if installed && running && arranged {
		return nil
	}
	if !f.has("systemd") {
		return errors.New(`it has no systemd; install dnet and start "dnet daemon" there yourself`)
	}
	if !installed {
		file, err := pickPackage(p.packages, p.version, f)
		if err != nil {
			return err
		}
		p.steps = append(p.steps, step{
			host: h, text: "install " + filepath.Base(file.path), upload: file.path,
			script: fmt.Sprintf("format=%s release=%s\n%s", file.format, shellcmd.Word(release(p.version)), installScript),
		})
	}
	p.steps = append(p.steps, step{host: h, text: "enable and start the daemon", script: `systemctl daemon-reload
		systemctl --quiet enable dnet.socket dnet.service
		systemctl is-active --quiet dnet.service || systemctl start dnet.socket dnet.service`})
	return nil
}

// socketGroup returns the group that should have access to the daemon's socket, and whether the socket already belongs to that group.
func socketGroup(f facts) (group string, inForce bool) {
	name, number, _ := strings.Cut(f.get("socket-group"), " ")
	if configured := f.get("configured-group"); configured != "" {
		return configured, configured == name || configured == number
	}
	if number != "" && number != "0" {
		return name, true
	}
	return defaultGroup, false
}

// setUp connects Docker to dnet, and admits a login other than root to both.
func (p *planner) setUp(h *host) error {
	f := h.facts
	switch {
	case !f.has("docker") && h.member():
		p.notef("%s: Docker does not run there, and is not set up", h.name)
		return nil
	case !f.has("docker"):
		return errors.New(`Docker does not run there; install Docker 28 or later, as https://docs.docker.com/engine/install/ describes. ` + //nolint:staticcheck // a name
			`For another runtime, use "dnet cluster join"`)
	case f.oldDocker():
		p.notef(`%s: "dnet compose" needs Docker 28 or later, and this host has %s`, h.name, f.get("docker"))
	}
	group, inForce := socketGroup(f)
	if f.get("uid") == "0" {
		return p.setUpDocker(h, "")
	}
	if docker := f.get("docker-group"); docker == "" || docker == "root" {
		return errors.New(`only root can use its Docker; create the group "docker" and restart Docker, or log in as root`)
	}
	user, has := f.get("user"), strings.Fields(f.get("groups"))
	missing := slices.DeleteFunc(slices.Compact([]string{group, f.get("docker-group")}), func(g string) bool { return slices.Contains(has, g) })
	if len(missing) > 0 {
		p.steps = append(p.steps, step{
			host: h, asks: true, text: fmt.Sprintf("add the user %s to the groups %s, whose members can do what root can", user, strings.Join(missing, " and ")),
			script: fmt.Sprintf("getent group %[1]s >/dev/null || groupadd --system %[1]s\nusermod --append --groups %s -- %s",
				shellcmd.Word(group), shellcmd.Word(strings.Join(missing, ",")), shellcmd.Word(user)),
		})
		if h == p.here {
			p.notef("%s: log in again afterwards, so that the new groups take effect", h.name)
		}
	}
	if inForce {
		group = ""
	}
	return p.setUpDocker(h, group)
}

// setUpDocker plans "dnet setup docker", which also sets socketgroup unless the group is empty.
func (p *planner) setUpDocker(h *host, group string) error {
	f, said := h.facts, h.facts["setup"]
	if i := slices.IndexFunc(said, func(line string) bool { return strings.HasPrefix(line, "dnet: ") }); i >= 0 {
		return errors.New(strings.TrimPrefix(said[i], "dnet: "))
	}
	pending := slices.ContainsFunc(said, func(line string) bool { return strings.HasPrefix(line, "to take effect: ") })
	if group == "" && !pending && slices.Contains(said, "nothing to change") {
		return nil
	}
	command := shellcmd.New("dnet setup docker").Flag("--socket-group", group)
	if f.has("id") && !f.has("unit") {
		return errors.New("its daemon does not run under systemd; restart that yourself after you have run there: " + command.String())
	}
	s := step{host: h, text: "set up Docker", script: command.Switch("--restart").String() + " >/dev/null"}
	if group != "" {
		s.text, s.asks = s.text+", and set socketgroup to "+group, true
	}
	// Without dnet, the host cannot say whether Docker must restart.
	likely := !f.has("version") && (f.oldDocker() || strings.HasPrefix(f.get("docker-firewall"), "nftables"))
	if likely || slices.Contains(said, restartsDocker) {
		s.text, s.asks = s.text+"; this restarts Docker and its containers", true
	} else {
		s.script = `case $(dnet setup docker --dry-run 2>&1) in *"` + restartsDocker + `"*)
			echo "Docker needs a restart after all, which the next run will ask about" >&2; exit 1
		esac` + "\n" + s.script
	}
	p.steps = append(p.steps, s)
	return nil
}

// chooseAddresses finds the address at which the others reach each host. The firewalls need them before the first join.
func (p *planner) chooseAddresses() {
	for _, h := range slices.Concat(p.others, p.all()) {
		address, err := p.addressOf(h)
		for other, taken := range p.addresses {
			if err == nil && taken == address && !h.member() {
				err = fmt.Errorf("%s has the address %s too; name each host once, and remove a lost host with: dnet cluster rm", other.name, address)
			}
		}
		p.refuse(h, err)
		if err != nil && h == p.here {
			return // the others' addresses follow from this one
		}
		if address.IsValid() {
			p.addresses[h] = address
		}
	}
}

func (p *planner) addressOf(h *host) (netip.Addr, error) {
	if h.chosen != "" {
		address, err := h.facts.resolve(h.chosen)
		if err == nil && h.member() && address != h.self().Address {
			err = errors.New("--address: it is in the cluster already, with another address")
		}
		return address, err
	}
	if h.member() {
		return h.self().Address, nil
	}
	if h == p.here {
		seen := p.named[0].facts.address("client")
		differs := func(other *host) bool { return other.facts.address("client") != seen }
		if h.facts.linkOf(seen) == "" || slices.ContainsFunc(p.named, differs) {
			return netip.Addr{}, errors.New("SSH does not show at which address the other hosts reach it; give that with --address")
		}
		return seen, nil
	}
	first, source := p.addresses[p.here], h.facts.address("source")
	if !source.IsValid() {
		return source, fmt.Errorf("it has no route to %s", first)
	}
	if source.IsPrivate() && !first.IsPrivate() {
		return netip.Addr{}, fmt.Errorf(`it reaches %s from the private address %s; give the address at which the others reach it with --address %s=ADDRESS. `+
			`If it has none, use "dnet cluster join" there`, first, source, h.name)
	}
	return source, nil
}

// openFirewalls opens the ports between each named host and all others, to their addresses only.
func (p *planner) openFirewalls() {
	everyone := slices.Concat(p.all(), p.others)
	for _, h := range everyone {
		var commands, peers []string
		for _, peer := range everyone {
			address, concerned := p.addresses[peer], slices.Contains(p.named, h) || slices.Contains(p.named, peer)
			if peer == h || !address.IsValid() || !concerned {
				continue
			}
			missing := openings(h.facts, p.addresses[h], address)
			commands = append(commands, missing...)
			if len(missing) > 0 || h.err != nil {
				peers = append(peers, address.String())
			}
		}
		commands = append(commands, tunnelOpenings(h.facts)...)
		to := cmp.Or(strings.Join(peers, ", "), "the tunnels")
		if h.err != nil {
			p.notef("%s: its firewall was not checked: %v. If it has one, open %s to %s, or name its login in this command too", h.name, h.err, portsText(), to)
		} else if len(commands) > 0 {
			p.steps = append(p.steps, step{
				host: h, asks: true, text: fmt.Sprintf("open %s in %s to %s", portsText(), h.facts.get("firewall"), to), script: strings.Join(commands, "\n"),
			})
		}
	}
}

func (p *planner) join() {
	for _, h := range p.all() {
		address := p.addresses[h].String()
		switch {
		case h.member():
		case h == p.here:
			p.steps = append(p.steps, step{
				host: h, text: "create the cluster as " + address, script: shellcmd.New("dnet cluster init").Flag("--address", address).String() + " >/dev/null",
			})
		default:
			p.steps = append(p.steps, step{
				host: h, text: "join as " + address, joins: true,
				script: `echo "$token" | ` + shellcmd.New("dnet cluster join").Flag("--address", address).String() + ` "$server" -`,
			})
		}
	}
}
