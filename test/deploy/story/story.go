package story

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// Site is a cluster of three hosts on which a story runs. At first, it has neither the project nor its images.
type Site interface {
	// Write writes a file in the project's directory on a host, or deletes it if the content is empty.
	Write(host, path, content string)
	// Image creates an image on a host, with a text in /version.
	Image(host, tag, content string)
	// Power cuts or restores the power of a host.
	Power(host string, on bool)
	// Up runs dnet compose up in the checkout, and returns its output.
	Up(fault Fault, flags ...string) (output string, ok bool)
	// RollBack is Up for dnet compose rollback.
	RollBack(fault Fault, flags ...string) (output string, ok bool)
	// Observe describes a host that is on.
	Observe(host string) Host
}

// Fault ends a command early. Its zero value lets the command finish.
type Fault struct {
	Kind FaultKind
	// After is the fraction of the command, between 0 and 1, that runs before the fault happens.
	After float64
}

// FaultKind says how a command is disturbed.
type FaultKind string

// The kinds of faults. Fail makes one request to a host fail.
const (
	Interrupt FaultKind = "interrupt"
	Kill      FaultKind = "kill"
	Fail      FaultKind = "fail"
)

// Host is the state of a host.
type Host struct {
	Containers []Container
	// Neighbours are the containers of the project DefaultName.
	Neighbours []Container
	// Volumes holds the content of each volume's file "id". Files holds the files in the project's directory, except for the
	// Compose files.
	Volumes, Files map[string]string
	// NeighbourFiles holds the files in the directory of the project DefaultName, if that is a second target.
	NeighbourFiles map[string]string
	// Events are the starts and exits since the last observation.
	Events []Event
}

// Container is a container of the project.
type Container struct {
	ID, Name, Service string
	// Started is empty unless the container is running.
	Started string
	// Version is the container's version variable. Image and Secret are the contents of its files /version and /secret.
	Version, Image, Secret string
	// Scratch is the name of its anonymous volume, or empty.
	Scratch string
}

// Event is a container's start or exit.
type Event struct {
	Time        time.Time
	ID, Service string
	Start       bool
}

// Tally counts how often the stories have covered each kind of situation.
type Tally map[string]int

// story is the state of one generated sequence of edits and deployments.
type story struct {
	t      testing.TB
	site   DeploymentSite
	place  Place
	seed   uint64
	random *rand.Rand
	tally  Tally
	log    []string

	project, written project
	// serial makes names and contents unique.
	serial int
	// off is the host that is off, or empty.
	off string
	// commands counts the runs of up.
	commands int
	// images records, for each tag, the serial number of the image that the first host has under that tag.
	images map[string]int
	oracle
}

// Run generates and runs the story for a seed, with the given number of edits. It fails the test at the first broken rule.
func Run(t testing.TB, site DeploymentSite, seed uint64, edits int, tally Tally) {
	s := &story{t: t, site: site, seed: seed, random: rand.New(rand.NewPCG(seed, 1)), tally: tally, images: map[string]int{}, oracle: newOracle()}
	s.notef("seed %d", seed)
	s.drawPlace()
	s.project.files = map[string]string{Secret: "first", Conf + "/a": "first", Conf + "/sub/b": "first"}
	s.rebuild("one")
	s.rebuild("two")
	site.Image(Hosts()[0], Bad, Bad)
	site.Image(Hosts()[0], Job, Completes)
	s.add()
	s.add()
	s.deploy(s.project.clone())
	for i := range edits {
		if i%4 == 1 && s.off == "" {
			s.deployNeighbour()
			s.makeMistakes()
		}
		last := s.project.clone()
		s.edit()
		s.deploy(last)
	}
	s.tryGroups()
	if seed%2 == 0 {
		s.tryBadFile()
	} else {
		s.tryRollback()
	}
}

func (s *story) notef(format string, args ...any) {
	s.log = append(s.log, fmt.Sprintf(format, args...))
}

func (s *story) fatalf(format string, args ...any) {
	s.t.Helper()
	s.t.Fatalf("%s\n\n%s\n%s%s", fmt.Sprintf(format, args...), strings.Join(s.log, "\n"), s.project.compose(), s.project.hosts())
}

func pick[T any](s *story, from ...T) T { return from[s.random.IntN(len(from))] }

func (s *story) next() int {
	s.serial++
	return s.serial
}

func (s *story) on() []string {
	return slices.DeleteFunc(Hosts(), func(host string) bool { return host == s.off })
}

func (s *story) someHosts(single bool) []string {
	hosts := Hosts()
	s.random.Shuffle(len(hosts), func(i, j int) { hosts[i], hosts[j] = hosts[j], hosts[i] })
	if single {
		return hosts[:1]
	}
	return slices.Sorted(slices.Values(hosts[:1+s.random.IntN(len(hosts))]))
}

func (s *story) add() {
	serial := s.next()
	added := service{name: fmt.Sprint("s", serial), image: pick(s, "one", "two"), scale: 1, mountsFiles: pick(s, true, false)}
	switch s.random.IntN(3) {
	case 0:
		added.volume = fmt.Sprint("v", serial)
	case 1:
		added.port, added.startsFirst = 8000+serial, pick(s, true, false)
	}
	added.hosts = s.someHosts(added.volume != "")
	added.traits = s.drawTraits(added)
	added.parallelism = s.drawParallelism()
	s.project.services = append(s.project.services, added)
}

func (s *story) rebuild(tag string) {
	s.images[tag] = s.next()
	s.site.Image(Hosts()[0], tag, fmt.Sprint(s.serial))
}

// edit makes one random change to the project or its hosts.
func (s *story) edit() {
	one, other := &s.project.services[s.random.IntN(len(s.project.services))], pick(s, Hosts()[1:]...)
	path := pick(s, Secret, Conf+"/a", Conf+"/sub/b", Conf+"/sub/c")
	edits := map[string]func(){
		"add":     s.add,
		"rename":  func() { one.name = fmt.Sprint("s", s.next()) },
		"move":    func() { one.hosts = s.someHosts(one.volume != "") },
		"version": func() { one.version++ },
		"remove": func() {
			name := one.name
			if len(s.project.services) > 1 {
				s.project.services = slices.DeleteFunc(s.project.services, func(candidate service) bool { return candidate.name == name })
			}
		},
		"scale": func() {
			if one.volume == "" && one.port == 0 {
				one.scale = 3 - one.scale
			}
		},
		"relabel a volume": func() { one.label++ },
		"bad image":        func() { one.image = Bad },
		"missing image":    func() { one.image = "localhost/missing" },
		"rebuild":          func() { s.rebuild(one.image) },
		"edit a file":      func() { s.project.files[path] = fmt.Sprint("project", s.next()) },
		"delete a file":    func() { delete(s.project.files, pick(s, Conf+"/sub/b", Conf+"/sub/c")) },
		"edit on a host":   func() { s.editOnHost(other, pick(s, Conf+"/a", Conf+"/own", State+"/data")) },
		"power":            func() { s.togglePower(other) },
	}
	name := pick(s, append(sorted(edits), "move", "edit a file", "power")...)
	s.notef("edit: %s (%s, %s, %s)", name, one.name, other, path)
	s.tally[name]++
	edits[name]()
}

func (s *story) editOnHost(host, path string) {
	if host != s.off {
		s.own[host+":"+path] = fmt.Sprint("own", s.next())
		s.site.Write(host, path, s.own[host+":"+path])
	}
}

func (s *story) togglePower(host string) {
	if s.off != "" {
		host, s.off = s.off, ""
	} else {
		s.off = host
	}
	s.site.Power(host, s.off == "")
}

// write puts the project into its directory.
func (s *story) write() {
	first := Hosts()[0]
	if text := s.project.compose(); text != s.written.compose() {
		s.site.Write(first, "compose.yaml", text)
	}
	s.site.Write(first, "compose.hosts", s.project.hosts())
	for _, path := range slices.Concat(sorted(s.project.files), sorted(s.written.files)) {
		if s.project.files[path] != s.written.files[path] {
			s.site.Write(first, path, s.project.files[path])
		}
	}
	s.written = s.project.clone()
}

// deploy deploys an edit. If the deployment cannot succeed, or the simulated user declines it, deploy returns to the last
// project.
func (s *story) deploy(last project) {
	s.write()
	flags := s.usualFlags()
	fault := Fault{pick(s, "", Interrupt, Kill, Fail), s.random.Float64()}
	output, ok := s.up(fault, flags)
	if !ok && fault.Kind != "" {
		output, ok = s.up(Fault{}, flags)
	}
	if broken := s.broken(); broken != nil {
		s.checkBroken(broken, ok, flags)
		s.project = last
		s.write()
		output, ok = s.up(Fault{}, flags)
	}
	overwriteConflicts := func() {
		if !ok && s.giveUpConflictingEdits(output) {
			flags = append(flags, overwriteFlag)
			output, ok = s.up(Fault{}, flags)
		}
	}
	overwriteConflicts()
	if !ok && s.seed%3 != 0 {
		output, ok = s.tryMoves(output, flags)
	}
	for _, v := range s.project.services {
		if !ok && regexp.MustCompile(`--leave-data `+v.name+`\b`).MatchString(output) {
			s.tally["refused moves"]++
			flags, s.mayLeave[v.name] = append(flags, "--leave-data", v.name), true
		}
	}
	if !ok && len(s.mayLeave) > 0 {
		output, ok = s.up(Fault{}, flags)
		overwriteConflicts() // the refusal about data may have come before the files were compared
	}
	if !ok {
		s.fatalf("up does not finish the job")
	}
	s.checkMatch(output)
	before := s.state
	if _, ok := s.runUp(Fault{}, flags); !ok {
		s.fatalf("up fails with nothing to change")
	}
	s.checkUnchanged(before, "a further up")
	clear(s.mayLeave)
}

// giveUpConflictingEdits forgets the edits on hosts that a refusal names as conflicts, and reports whether there are any.
func (s *story) giveUpConflictingEdits(refusal string) (found bool) {
	for _, key := range sorted(s.own) {
		host, path, _ := strings.Cut(key, ":")
		if hasLineWith(refusal, host+" has changed", "/"+path) {
			delete(s.own, key)
			s.tally["overwritten files"]++
			found = true
		}
	}

	return found
}

func (s *story) usualFlags() []string {
	flags := []string{"--yes", "--remove-orphans"}
	if s.off != "" {
		flags = append(flags, "--without", s.off)
	}

	return flags
}

// broken returns a service whose image is bad or missing, or nil.
func (s *story) broken() *service {
	for i, v := range s.project.services {
		if s.images[v.image] == 0 {
			return &s.project.services[i]
		}
	}
	return nil
}

// up runs the command after its dry run, and compares the two.
func (s *story) up(fault Fault, flags []string) (output string, ok bool) {
	if fault.Kind != "" { // it will hardly succeed
		return s.runUp(fault, flags)
	}

	s.observe(false)
	before := s.state
	dryRun, _ := s.site.Up(Fault{}, append([]string{"--dry-run"}, flags...)...)

	output, ok = s.runUp(fault, flags)
	if ok {
		s.checkForecast(before, dryRun)
	}

	return output, ok
}

// runUp runs the command, and checks the rules that hold whatever its outcome.
func (s *story) runUp(fault Fault, flags []string) (output string, ok bool) {
	s.changeCompose()
	s.observe(false)
	before := s.state
	output, ok = s.site.Up(fault, flags...)
	output += "\n"
	s.notef("up %s %v: %t\n\t%s", strings.Join(flags, " "), fault, ok, strings.ReplaceAll(strings.TrimSpace(output), "\n", "\n\t"))
	s.tally["ups"]++
	s.hasRolledBack = strings.Contains(output, " goes back to its version ")
	s.observeCommand(fault)
	s.hasRolledBack = false
	s.checkPrintedCommands(output)
	switch {
	case ok:
	case fault.Kind != "":
		s.tally["ended by "+string(fault.Kind)]++
	case !strings.Contains(output, "stopped; changed: "), strings.Contains(output, "stopped; changed: none"):
		s.checkUnchanged(before, "a refusal")
	}
	return output, ok
}
