package story

import (
	"math/rand/v2"
	"slices"
	"strings"
)

// drawParallelism chooses on how many hosts at once a service that is about to be added is updated, if it starts first.
// 0 means all.
func (s *story) drawParallelism() int {
	random := rand.New(rand.NewPCG(^s.seed, uint64(s.serial)))

	return []int{0, 0, 1, 2}[random.IntN(4)]
}

// updatesInGroups reports whether a service is updated on several hosts at once.
func (v service) updatesInGroups() bool {
	return v.startsFirst && v.parallelism != 1 && len(v.hosts) > 1
}

// tryGroups gives a service that is updated in groups a new version, and a bad one. Random faults seldom hit its step, so
// the command is limited to that service.
func (s *story) tryGroups() {
	i := slices.IndexFunc(s.project.services, service.updatesInGroups)
	if i < 0 || s.off != "" {
		return
	}
	v := &s.project.services[i]
	flags := []string{"--no-deps", v.name}
	random := rand.New(rand.NewPCG(^s.seed, 0))

	for _, kind := range []FaultKind{Kill, Fail, Interrupt} {
		s.notef("edit: version, in groups")
		v.version++
		s.write()

		output, ok := s.runUp(Fault{Kind: kind, After: 0.2 + 0.5*random.Float64()}, flags)
		if !ok && strings.Count(output, ": up "+v.name) > 1 {
			s.tally["groups ended by "+string(kind)]++
		}
		s.checkEachHostRuns(*v)

		if _, ok := s.runUp(Fault{}, flags); !ok {
			s.fatalf("up does not finish the update of a group")
		}
	}

	s.notef("edit: bad image, in groups")
	good := v.image
	v.image = Bad
	s.write()
	if _, ok := s.runUp(Fault{}, flags); ok {
		s.fatalf("up succeeds with a bad image in a group")
	}
	s.checkEachHostRuns(*v)

	v.image = good
	v.version++
	s.write()
	before := s.state
	if _, ok := s.runUp(Fault{}, flags); !ok {
		s.fatalf("up fails after a bad image in a group")
	}
	s.checkGroups(*v, before)
	s.deploy(s.project.clone())
}

// checkEachHostRuns checks that each host of a start-first service runs a container with a good image.
func (s *story) checkEachHostRuns(v service) {
	for _, host := range v.hosts {
		if !slices.ContainsFunc(s.state[host].Containers, func(c Container) bool {
			return c.Service == v.name && c.Started != "" && c.Image != Bad
		}) {
			s.fatalf("%s has no good container of %s", host, v.name)
		}
	}
}

// checkGroups checks that the last command has updated a service in groups of the right size: all new containers of a
// group start before the first of its old ones stops, and the next group starts after the last.
func (s *story) checkGroups(v service, before map[string]Host) {
	var events []Event
	for _, host := range v.hosts {
		for _, e := range s.state[host].Events {
			isOld := slices.ContainsFunc(before[host].Containers, func(c Container) bool { return c.ID == e.ID })
			if e.Service == v.name && e.Start != isOld {
				events = append(events, e)
			}
		}
	}
	slices.SortFunc(events, func(a, b Event) int { return a.Time.Compare(b.Time) })

	var got, want string
	for _, e := range events {
		got += map[bool]string{true: "start ", false: "stop "}[e.Start]
	}

	size := v.parallelism
	if size == 0 {
		size = len(v.hosts)
	}
	for group := range slices.Chunk(v.hosts, size) {
		want += strings.Repeat("start ", len(group)) + strings.Repeat("stop ", len(group))
	}

	if got != want {
		s.fatalf("the events of %s are %q, want %q", v.name, got, want)
	}
}

// hadReplicas reports whether a service had containers on several hosts. If it shrinks to one, they may overlap.
func hadReplicas(before map[string]Host, v service) bool {
	var hosts int
	for _, h := range before {
		if slices.ContainsFunc(h.Containers, func(c Container) bool { return c.Service == v.name }) {
			hosts++
		}
	}

	return hosts > 1 && v.volume == ""
}
