package histories

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

const (
	// doctorInterval is the pause between two rounds of doctor. The simulated operator follows advice once two rounds have
	// given it.
	doctorInterval = 3 * time.Second
	// lostTime is how long the hosts must lack quorum before the simulated operator follows the manual's recovery steps.
	lostTime = 20 * time.Second
	// healTime is how long the hosts may take to form one cluster after the operator's last command.
	healTime = 100 * time.Second
	// mostCommands limits the operator's commands, so that advice that goes round in circles fails the test.
	mostCommands = 12
)

// status is what the operator sees on a host.
type status struct {
	view
	host     *host
	findings []httpapi.Finding
}

// examine runs doctor on all hosts, and keeps the warnings and errors.
func (l *lab) examine() []status {
	all := make([]status, len(l.hosts))
	var group sync.WaitGroup
	for i, h := range l.hosts {
		group.Go(func() {
			ctx, cancel := context.WithTimeout(l.t.Context(), 2*kerneltest.Limit)
			defer cancel()
			findings, err := h.api.Doctor(ctx)
			if err != nil {
				findings = []httpapi.Finding{{Check: "stored-data", Level: httpapi.LevelError, Message: "doctor fails: " + err.Error()}}
			}
			findings = slices.DeleteFunc(findings, func(f httpapi.Finding) bool {
				return f.Level != httpapi.LevelWarning && f.Level != httpapi.LevelError
			})
			all[i] = status{h.view(), h, findings}
		})
	}
	group.Wait()
	return all
}

func describe(all []status) string {
	var out strings.Builder
	for _, s := range all {
		fmt.Fprintf(&out, "\n  %s: %+v", s.host, s.view)
		for _, f := range s.findings {
			if f.Check != "data-dir" && f.Check != "resolv-conf" { // scratch hosts always have these
				fmt.Fprintf(&out, "\n    %s %s: %s; fix: %s", f.Level, f.Check, f.Message, f.Fix)
			}
		}
	}
	return out.String()
}

// advice is a command that doctor tells the operator to run on a host: recover, leave, or join through another host.
type advice struct {
	kind     kind
	host, by *host
}

// joinAdvice matches each way of ending a split that a finding suggests.
var joinAdvice = regexp.MustCompile(`On (this host|192\.0\.2\.\d), run:\n  dnet cluster token\nThen run the printed join command on (this host|192\.0\.2\.\d)`)

func (l *lab) adviceIn(all []status) (found []advice) {
	for _, s := range all {
		named := func(name string) *host {
			if name == "this host" {
				return s.host
			}
			return l.host(int(name[len(name)-1] - '0'))
		}
		for _, f := range s.findings {
			switch ways := joinAdvice.FindAllStringSubmatch(f.Fix, -1); {
			case f.Level != httpapi.LevelError:
			case ways != nil:
				for _, hosts := range ways {
					if a := (advice{join, named(hosts[2]), named(hosts[1])}); len(ways) == 1 || l.keepsChosenSide(a) {
						found = append(found, a)
					}
				}
			case strings.Contains(f.Fix, "On this host, run:\n  dnet cluster recover"):
				found = append(found, advice{kind: recovery, host: s.host})
			case strings.Contains(f.Message+f.Fix, "dnet cluster leave --force"):
				found = append(found, advice{kind: leave, host: s.host})
			}
		}
	}
	return found
}

// keepsChosenSide reports whether a join agrees with the earlier ones. If doctor lets the operator choose the side of a split to keep, the
// operator chooses once. Otherwise one host would change sides for ever.
func (l *lab) keepsChosenSide(a advice) bool {
	return len(l.chosenSide) == 0 || (slices.Contains(l.chosenSide, a.by) && !slices.Contains(l.chosenSide, a.host))
}

// follow runs the advised command, and reports whether it succeeded.
func (l *lab) follow(a advice) bool {
	switch a.kind {
	case recovery:
		return l.takeOver(a.host, "recover")
	case leave:
		_, err := a.host.dnet("cluster", "leave", "--force")
		l.model.dismiss(a.host.number, nil)
		a.host.hasContainer = false
		return err == nil
	}
	hadQuorum := a.host.view().quorum
	joined := l.join(a.host, a.by)
	if joined {
		if !slices.Contains(l.chosenSide, a.by) { // the first join, or one for which doctor left no choice
			l.chosenSide = []*host{a.by}
		}
		l.chosenSide = append(l.chosenSide, a.host)
	}
	if joined && !hadQuorum {
		l.model.dismiss(a.host.number, nil)
	}
	return joined
}

// heal starts and connects all hosts, and follows doctor's advice until they form one cluster. It returns false if no data
// is left from which to rebuild a cluster.
func (l *lab) heal() bool {
	for _, h := range l.hosts {
		if h.cut {
			l.play(step{kind: reconnect, host: h.number})
		}
		if h.machine == nil {
			l.play(step{kind: boot, host: h.number})
		}
	}
	l.note("heal")
	var before []advice
	lastCommand, lastQuorum := time.Now(), time.Now()
	for commands := 0; ; {
		apart := testhost.Await(doctorInterval, "one cluster", func() error { return united(l.hosts) })
		l.observe()
		all := l.examine()
		if apart == nil && !slices.ContainsFunc(all, status.unsound) {
			if apart = l.agree(); apart == nil {
				return true
			}
		}
		if commands > mostCommands || time.Since(lastCommand) > healTime {
			l.t.Fatalf("split: after %d commands, the hosts are not one sound cluster: %v%s", commands, apart, describe(all))
		}
		if slices.ContainsFunc(all, func(s status) bool { return s.quorum }) {
			lastQuorum = time.Now()
		}
		now := l.adviceIn(all)
		lasting := slices.DeleteFunc(slices.Clone(now), func(a advice) bool { return !slices.Contains(before, a) })
		before = now
		acted := false
		switch {
		case len(lasting) > 0:
			l.note("follow doctor%s", describe(all))
			acted = slices.ContainsFunc(lasting, l.follow)
		case len(now) > 0:
		case time.Since(lastQuorum) > lostTime:
			l.note("no host has quorum%s", describe(all))
			if acted = l.rebuild(); !acted && l.destroyed() {
				return false
			}
		default:
			acted = l.bringIn(all, time.Since(lastCommand) > lostTime) || removeLost(all)
		}
		if acted {
			commands++
			before, lastCommand, lastQuorum = nil, time.Now(), time.Now()
		}
	}
}

// unsound reports whether doctor finds a split, or a member that is not available.
func (s status) unsound() bool {
	return slices.ContainsFunc(s.findings, func(f httpapi.Finding) bool {
		return f.Check == "cluster-store" || (f.Check == "stored-data" && f.Level == httpapi.LevelError)
	})
}

// rebuild follows the manual's steps for lost quorum. It recovers on a surviving member or from a standby backup. Failing
// that, it restores the latest backup, or a copy of etcd data.
func (l *lab) rebuild() bool {
	if slices.ContainsFunc(l.hosts, func(h *host) bool { return inUseOn(h.disk()) != nil && l.takeOver(h, "recover") }) {
		return true
	}
	if slices.ContainsFunc(l.hosts, func(h *host) bool { return standbyOn(h.disk()) != nil && l.takeOver(h, "recover") }) {
		return true
	}
	return slices.ContainsFunc(l.hosts, func(h *host) bool {
		sources, _ := filepath.Glob(filepath.Join(h.disk(), copiesDir, "*")) // the pattern is valid
		for i, source := range sources {
			sources[i] = filepath.Join("/var/lib", copiesDir, filepath.Base(source))
		}
		for _, number := range slices.Sorted(maps.Keys(l.backups)) {
			sources = append(sources, l.backups[number])
		}
		return len(sources) > 0 && l.takeOver(h, "restore", sources[len(sources)-1])
	})
}

// destroyed reports whether the history has destroyed all data: there is no backup, and no disk holds an acknowledged
// change.
func (l *lab) destroyed() bool {
	return len(l.backups) == 0 && !slices.ContainsFunc(l.model.changes, func(c *change) bool { return len(l.model.holders(c)) > 0 })
}

// bringIn joins one host that is in no cluster. After a restore, it also rejoins a host that cannot find the cluster, as the
// manual says. Unless late is true, it first waits for the other hosts to agree with each other.
func (l *lab) bringIn(all []status, late bool) bool {
	inside := slices.DeleteFunc(slices.Clone(all), func(s status) bool { return s.outside })
	if !late && slices.ContainsFunc(inside, func(s status) bool { return !s.quorum || !slices.Equal(s.ids, inside[0].ids) }) {
		return false
	}
	for _, s := range all {
		if s.outside || (late && l.restored && !s.quorum) {
			if slices.ContainsFunc(inside, func(by status) bool { return by.quorum && l.follow(advice{join, s.host, by.host}) }) {
				return true
			}
		}
	}
	return false
}

// removeLost removes the old entry of a reinstalled host from the cluster, as doctor advises for a lost host.
func removeLost(all []status) bool {
	if slices.ContainsFunc(all, func(s status) bool { return !s.quorum || !slices.Equal(s.ids, all[0].ids) }) {
		return false
	}
	for _, entry := range all[0].ids {
		if !slices.ContainsFunc(all, func(s status) bool { return s.self == entry }) {
			_, id, _ := strings.Cut(entry, "=")
			_, err := all[0].host.dnet("cluster", "rm", "--force", id)
			return err == nil
		}
	}
	return false
}

// agree makes a change, and waits until all hosts list that change, and have the same policies and services.
func (l *lab) agree() error {
	l.markers++
	name := fmt.Sprintf("mark%03d", l.markers)
	last := &change{object: "policy " + name + "." + network, value: name}
	if _, err := l.host(1).dnet(last.command()...); err != nil {
		return err
	}
	return testhost.Await(settleTime, "the same policies and services on all hosts", func() error {
		want, err := l.host(1).inForce()
		for _, h := range l.hosts[1:] {
			got, hostErr := h.inForce()
			if err = errors.Join(err, hostErr); err == nil && (got[last.object] != name || !maps.Equal(got, want)) {
				err = fmt.Errorf("%s has %v, and h1 has %v", h, got, want)
			}
		}
		return err
	})
}

var lackingChange = regexp.MustCompile(`(the removal of )?(policy|service) mark\d+\.` + network + `|and \d+ more`)

// judge compares the healed cluster with the model. It retries, because a host may need a moment to publish its services, or to read the
// etcd data that it has set aside.
func (l *lab) judge() {
	var all []status
	err := testhost.Await(settleTime, "each change to be in force or reported", func() error {
		all = l.examine()
		inForce, err := l.host(1).inForce()
		if violations := l.model.judge(inForce, l.reported(all)); err == nil && violations != nil {
			err = fmt.Errorf("\n%s\nin force: %v", strings.Join(violations, "\n"), inForce)
		}
		return err
	})
	l.note("the end%s", describe(all))
	l.must(err)
}

// reported returns the changes that doctor reports as existing only in copies. If doctor has truncated a list, every change
// in that host's copies counts as reported.
func (l *lab) reported(all []status) set[string] {
	reported := make(set[string])
	for _, s := range all {
		for _, f := range s.findings {
			_, list, _ := strings.Cut(f.Message, "has changes that the cluster lacks:")
			for _, item := range lackingChange.FindAllString(list, -1) {
				reported[item] = true
				if strings.HasSuffix(item, " more") {
					aside := asideOn(s.host.disk())
					for _, c := range l.model.changes {
						reported[c.String()] = reported[c.String()] || aside[c.marker]
					}
				}
			}
		}
	}
	return reported
}
