package story

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
)

func sorted[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// oracle holds the state that is needed to check the deployment rules.
type oracle struct {
	// state is the last observed state of each host that is powered on.
	state map[string]Host
	// jobStart is when the job last started.
	jobStart time.Time
	// hasRolledBack is true if the last up has failed, and has rolled services back.
	hasRolledBack bool
	// mayBeKilled is true if the last command had the fault Kill.
	mayBeKilled bool
	// volumes and own hold contents that must never change, keyed by "host:name". own is for files that were written
	// directly on a host, rather than copied there.
	volumes, own map[string]string
	// home records the host on which each volume was last in use. mayLeave is the set of services that were named with
	// --leave-data.
	home     map[string]string
	mayLeave map[string]bool
}

func newOracle() oracle {
	return oracle{volumes: map[string]string{}, own: map[string]string{}, home: map[string]string{}, mayLeave: map[string]bool{}}
}

// observe reads the state of all hosts, and checks that no data was lost. After a command, it also checks the containers
// that the command has started.
func (s *story) observe(afterCommand bool) {
	before := s.state
	s.state = map[string]Host{}
	for _, name := range s.on() {
		h := s.takeOutJob(s.site.Observe(name))
		s.state[name] = h
		for volume, id := range h.Volumes {
			if s.volumes[name+":"+volume] == "" {
				s.volumes[name+":"+volume] = id
			}
		}
		for what, has := range map[string][2]map[string]string{"volume": {s.volumes, h.Volumes}, "file": {s.own, h.Files}} {
			for key, want := range has[0] {
				if item, isHere := strings.CutPrefix(key, name+":"); isHere && want != "" && has[1][item] != want {
					s.fatalf("%s %s has become %q, and was %q", what, key, has[1][item], want)
				}
			}
		}
	}
	if afterCommand {
		s.checkStarts(before)
		s.checkScratch(before)
		s.checkNeighbours(before)
		s.checkConditions(before)
	}
}

// observeCommand is observe after a command with a fault, which may be the zero Fault.
func (s *story) observeCommand(fault Fault) {
	s.mayBeKilled = fault.Kind == Kill
	s.observe(true)
	s.mayBeKilled = false
}

// checkStarts replays the container events of a command. A single-host service must never run twice, and must not start away
// from its data unless the user has agreed.
func (s *story) checkStarts(before map[string]Host) {
	type place struct{ host, service string }
	type event struct {
		Event
		host string
	}
	running := map[string]place{}
	var events []event
	for name, h := range s.state {
		for _, c := range before[name].Containers {
			if c.Started != "" {
				running[c.ID] = place{name, c.Service}
			}
		}
		for _, e := range h.Events {
			events = append(events, event{e, name})
		}
	}
	slices.SortStableFunc(events, func(a, b event) int { return a.Time.Compare(b.Time) })
	for _, e := range events {
		delete(running, e.ID)
		v := s.project.service(e.Service)
		if !e.Start || v == nil {
			continue
		}
		copies := 1
		for _, other := range running {
			if other.service == v.name && len(v.hosts) == 1 && !v.startsFirst && !hadReplicas(before, *v) {
				if copies++; other.host != e.host || copies > v.scale {
					s.fatalf("service %s starts on %s while it runs on %s", v.name, e.host, other.host)
				}
			}
		}
		running[e.ID] = place{e.host, v.name}
		if last := s.home[v.volume]; last != "" && last != e.host && !s.mayLeave[v.name] && s.startsAfresh(before, Name+"_"+v.volume, last, e.host) {
			s.fatalf("service %s starts afresh on %s, and has its data on %s", v.name, e.host, last)
		}
		if v.volume != "" {
			s.home[v.volume] = e.host
		}
	}
}

func (s *story) checkUnchanged(before map[string]Host, what string) {
	for name, h := range s.state {
		was := before[name]
		if !reflect.DeepEqual(h.Containers, was.Containers) || !maps.Equal(h.Files, was.Files) || len(h.Events) > 0 {
			s.fatalf("%s has changed %s from\n%+v\nto\n%+v", what, name, was, h)
		}
	}
}

// checkBroken checks a deployment with a bad or missing image. It must fail, even when it is repeated, and must change at
// most one host.
func (s *story) checkBroken(v *service, ok bool, flags []string) {
	if slices.Equal(v.hosts, []string{s.off}) {
		return
	}
	if _, again := s.up(Fault{}, flags); ok || again {
		s.fatalf("up succeeds with the image %s", v.image)
	}
	var reached []string
	for name, h := range s.state {
		if slices.ContainsFunc(h.Containers, func(c Container) bool { return c.Image == Bad }) {
			reached = append(reached, name)
		}
	}
	if len(reached) > 1 {
		s.fatalf("the bad image runs on %v", reached)
	}
}

// checkMatch checks that the hosts match the project's files after a successful command. output is that command's output.
func (s *story) checkMatch(output string) {
	images := map[string]string{} // by service
	for _, name := range s.on() {
		h, counts := s.state[name], map[string]int{}
		for _, c := range h.Containers {
			v := s.project.service(c.Service)
			if v != nil && slices.Equal(v.hosts, []string{s.off}) { // it stays until its new host can take it
				continue
			}
			if v == nil || !slices.Contains(v.hosts, name) || c.Started == "" || c.Version != fmt.Sprint(v.version) {
				s.fatalf("%s has the container %+v", name, c)
				return
			}
			if strings.TrimRight(c.Name, "0123456789") != Name+"-"+v.name+"-" {
				s.fatalf("on %s, a container of %s has the temporary name %s", name, v.name, c.Name)
			}
			if serial, _ := strconv.Atoi(c.Image); serial != s.images[v.image] || (images[v.name] != "" && images[v.name] != c.Image) {
				s.fatalf("%s runs %s with the image %q, want %d", name, v.name, c.Image, s.images[v.image])
			}
			if v.mountsFiles && c.Secret != s.project.files[Secret] {
				s.fatalf("on %s, %s has the secret %q", name, v.name, c.Secret)
			}
			images[v.name] = c.Image
			counts[v.name]++
		}
		for _, v := range s.project.services {
			if !slices.Contains(v.hosts, name) {
				continue
			}
			if counts[v.name] != v.scale {
				s.fatalf("%s has %d containers of %s", name, counts[v.name], v.name)
			}
			if v.mountsFiles {
				s.checkFiles(name, output)
			}
		}
	}
}

// checkFiles checks that a host has the project's read-only files. A file that was edited on the host may differ, if the
// command's output warns about it.
func (s *story) checkFiles(host, output string) {
	has := s.state[host].Files
	for _, path := range slices.Concat(sorted(has), sorted(s.project.files)) {
		if has[path] == s.project.files[path] || strings.HasPrefix(path, State+"/") {
			continue
		}
		isNamed := slices.ContainsFunc(strings.Split(output, "\n"), func(line string) bool {
			return strings.HasPrefix(line, "warning: "+host+" ") && strings.Contains(line, "/"+path)
		})
		if !isNamed || s.own[host+":"+path] == "" {
			s.fatalf("%s has %q in %s, and the project %q", host, has[path], path, s.project.files[path])
		}
	}
}
