package addhosts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/internal/sshlogin"
	dnetversion "github.com/docker/libnetwork/cmd/internal/version"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/release"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// restartDaemon restarts the daemon unless it has the version of the installed program, and $is_outdated is unset. The deb and the rpm
// restart a running daemon themselves, but the tarball does not.
const restartDaemon = `installed=$(dnet --version | sed -n 's/^dnet version //p')
if [ "${is_outdated:-}" ] || [ "$(timeout 30 dnet info --format 'daemon-version {{.Version}}' 2>/dev/null)" != "daemon-version $installed" ]; then
	systemctl daemon-reload
	systemctl reset-failed dnet.socket dnet.service || true # or the limit on failed starts may refuse this one
	systemctl restart dnet.service
	systemctl try-restart dnet-plugin.service
fi`

// Upgrade surveys the hosts, prints a plan, asks for consent, and then upgrades one host at a time. It goes on to the
// next host only when the last one is healthy.
func Upgrade(ctx context.Context, o Options) error {
	hosts, err := parseHostsToUpgrade(o.Via, o.Hosts)
	if err != nil {
		return cnm.E("", cnm.Invalid, err)
	}
	packages, err := findPackages(o.Package)
	if err != nil {
		return cnm.E("--package", cnm.Invalid, err)
	}

	forEachHost(hosts, func(h *host) { h.readFacts(ctx, o.Shell, netip.Addr{}) })
	hosts = orderForUpgrade(hosts)
	wanted := request{version: newestVersion(packages, o.Version), packages: packages, packagePath: o.Package}

	p := planUpgrade(hosts, wanted)
	if len(p.refusals) > 0 {
		return cnm.E("", cnm.Invalid, errors.Join(append(p.refusals, errors.New(nothingChanged))...))
	}
	if releaseOf(o.Version) != releaseOf(wanted.version) {
		p.notes = append(p.notes, fmt.Sprintf(`this command is dnet %s; "dnet cluster add" needs the hosts' release, %s`,
			o.Version, releaseOf(wanted.version)))
	}

	o.printPlan(hosts, nil, p)
	if o.DryRun {
		return nil
	}
	if len(p.steps) > 0 {
		if err := o.Confirm(); err != nil {
			return err
		}
	}

	for i, h := range hosts {
		if err := o.upgradeHost(ctx, p, h, listExpectedUp(h, hosts)); err != nil {
			return cnm.E("", cnm.Unavailable, fmt.Errorf("%s: %w\n%s", h.name, err, adviseAfterFailure(hosts[i+1:])))
		}
	}

	o.Printf("Healthy, with dnet %s: %s\n", releaseOf(wanted.version), joinNames(hosts))
	return nil
}

// parseHostsToUpgrade returns the host of --host, if there is one, and then the operands.
func parseHostsToUpgrade(via sshlogin.Target, operands []string) ([]*host, error) {
	var hosts []*host
	if via != (sshlogin.Target{}) {
		hosts = append(hosts, &host{name: via.String(), target: via})
	}

	for i, text := range operands {
		target, err := sshlogin.Parse(text)
		if err != nil {
			return nil, fmt.Errorf("host %d: %w", i+1, err)
		}

		h := &host{name: target.String(), target: target}
		if via == (sshlogin.Target{}) && isThisMachine(target) {
			h.target = sshlogin.Target{}
		}
		hosts = append(hosts, h)
	}
	return hosts, nil
}

// orderForUpgrade drops a host that is named again. It puts the hosts without a running daemon first: an interrupted run
// may have left one so, and no other host is healthy until that etcd member is back.
func orderForUpgrade(hosts []*host) []*host {
	var stopped, running []*host
	for i, h := range hosts {
		isRepeated := slices.ContainsFunc(hosts[:i], func(earlier *host) bool {
			return earlier.target == h.target || (h.facts.daemonRuns() && earlier.facts.id == h.facts.id)
		})

		switch {
		case isRepeated:
		case h.facts.daemonRuns():
			running = append(running, h)
		default:
			stopped = append(stopped, h)
		}
	}
	return append(stopped, running...)
}

// newestVersion returns the highest version among packages. A renamed file has none, and is taken for the fallback.
func newestVersion(packages []packageFile, fallback string) string {
	newest := ""
	for _, file := range packages {
		if release.Compare(file.version, newest) > 0 {
			newest = file.version
		}
	}

	if newest == "" {
		return fallback
	}
	return newest
}

// planUpgrade returns the steps that the surveyed hosts still need, or the reasons to refuse.
func planUpgrade(hosts []*host, r request) plan {
	p := &planner{request: r}
	for _, h := range hosts {
		p.refuseOnError(h, p.planHostUpgrade(h))
	}
	p.refuseSkippedRelease(hosts)
	p.noteOlderHosts(hosts)

	return p.plan
}

func (p *planner) planHostUpgrade(h *host) error {
	f := h.facts
	switch {
	case h.err != nil:
		return h.err
	case f.version == "" && !f.halfInstalled:
		return errors.New(`dnet is not installed there; leave it out, and use "dnet cluster add" for it`)
	case !f.halfInstalled && (!f.hasSystemd || !f.hasUnit):
		return errors.New("its daemon does not run under systemd; install the new release and restart the daemon there yourself")
	}

	// A package would not take effect beside programs in /usr/local, and a tarball would hide the package's upgrades.
	format := f.packageFormat
	if f.isInUsrLocal || format == "" {
		format = tarball
	}
	file, err := pickAmongFormats(p.packages, p.version, f, format)
	if err != nil {
		return err
	}

	// A renamed file may be any build of its release, so it is always installed.
	isRenamed := file.version == ""
	order := release.Compare(f.version, file.version)
	if isRenamed {
		order = release.Compare(releaseOf(f.version), releaseOf(p.version))
	}
	if order > 0 {
		return fmt.Errorf("it has dnet %s, which is newer than the package; "+
			`to roll back, check that "dnet doctor --rollback" passes there, and then install the older package there by hand`, f.version)
	}

	// All builds from a source archive have one version, so neither it nor the daemon's shows which build the host has.
	isSameDevelopment := order == 0 && strings.HasSuffix(f.version, "~dev")

	needsInstall := order < 0 || isRenamed || f.halfInstalled || isSameDevelopment
	if needsInstall {
		p.addStep(installStep(h, file, p.version))
	}
	if needsInstall || f.daemonVersion != f.version {
		script := restartDaemon
		if isSameDevelopment {
			script = "is_outdated=yes\n" + script
		}
		p.addStep(step{host: h, text: describeRestart(f), script: script})
	}
	return nil
}

func describeRestart(f facts) string {
	if f.daemonRuns() {
		return "restart the daemon, which runs " + f.daemonVersion
	}
	return "start the daemon"
}

// refuseSkippedRelease refuses an upgrade that would put a release after dnetversion.Previous beside one before it. That concerns the
// named hosts, and the other hosts of their clusters.
func (p *planner) refuseSkippedRelease(hosts []*host) {
	if release.Compare(release.Number(p.version), dnetversion.Previous) <= 0 {
		return
	}

	refuse := func(name, installed string) {
		if release.IsKnownBefore(installed, dnetversion.Previous) {
			p.refusals = append(p.refusals, fmt.Errorf("%s: it has dnet %s, which cannot share a cluster with %s; upgrade it to %s first, "+
				"with that version's package, or upgrade all hosts together: back up the cluster, stop dnet.socket and dnet.service on all hosts, "+
				"install the new version on all, and start both units again (after 0.5.0 or earlier, reboot instead)",
				name, installed, release.Number(p.version), dnetversion.Previous))
		}
	}

	seen := make(map[string]bool)
	for _, h := range hosts {
		seen[h.facts.id] = true
		refuse(h.name, cmp.Or(h.facts.daemonVersion, h.facts.version))
	}
	for _, h := range hosts {
		for _, entry := range h.cluster {
			if !seen[entry.ID] && entry.Status != httpapi.HostDown {
				refuse(fmt.Sprintf("host %q", entry.Name), entry.Release)
			}
			seen[entry.ID] = true
		}
	}
}

// noteOlderHosts names the hosts of the same cluster that the command leaves at an older release.
func (p *planner) noteOlderHosts(hosts []*host) {
	seen := make(map[string]bool)
	for _, h := range hosts {
		seen[h.facts.id] = true
	}

	var logins []string
	for _, h := range hosts {
		for _, entry := range h.cluster {
			isOlder := release.Compare(entry.Release, releaseOf(p.version)) < 0
			isNamedButDown := slices.ContainsFunc(hosts, func(named *host) bool {
				return !named.facts.daemonRuns() && named.facts.linkOf(entry.Address) != ""
			})
			if guesses := guessLogins(entry); isOlder && !seen[entry.ID] && !isNamedButDown && len(guesses) > 0 {
				logins = append(logins, guesses[0].String())
			}
			seen[entry.ID] = true
		}
	}

	if len(logins) > 0 {
		p.notef("the cluster has other hosts with an older release; to upgrade them too, run: %s",
			shellcmd.New("dnet cluster upgrade", logins...).Flag("--package", p.packagePath))
	}
}

// listExpectedUp returns the IDs of the hosts whose tunnels must answer h after its upgrade: those that have answered
// before it, and the named hosts that are down, as after a failed run.
func listExpectedUp(h *host, hosts []*host) []string {
	var ids []string
	for _, entry := range h.cluster {
		isNamed := slices.ContainsFunc(hosts, func(other *host) bool { return other.facts.id == entry.ID })
		if entry.Status == httpapi.HostUp || (entry.Status == httpapi.HostDown && isNamed) {
			ids = append(ids, entry.ID)
		}
	}
	return ids
}

// upgradeHost runs a host's steps, and waits until it is healthy. It also waits for a host without steps, because the
// previous run may have stopped at it.
func (o Options) upgradeHost(ctx context.Context, p plan, h *host, expectedUp []string) error {
	steps := p.stepsOn(h)
	if len(steps) > 0 && h.ownEntry().Store {
		if err := o.await(ctx, func() error { return o.checkOtherMembers(ctx, h) }); err != nil {
			return fmt.Errorf("its restart could cost the cluster its quorum: %w", err)
		}
	}

	for _, s := range steps {
		if err := o.runStep(ctx, p, s); err != nil {
			return err
		}
	}

	o.Notef("%s: wait until it is healthy\n", h.name)
	if err := o.await(ctx, func() error { return o.checkHealth(ctx, h, expectedUp) }); err != nil {
		return fmt.Errorf("it is not healthy after %s: %w", o.Patience, err)
	}
	return nil
}

func adviseAfterFailure(remaining []*host) string {
	if len(remaining) == 0 {
		return "correct that, and run this command again"
	}
	return "this run has not changed " + joinNames(remaining) + "; correct that, and run this command again to go on"
}

func joinNames(hosts []*host) string {
	var names []string
	for _, h := range hosts {
		names = append(names, h.name)
	}
	return strings.Join(names, ", ")
}
