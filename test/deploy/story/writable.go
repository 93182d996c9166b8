package story

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// WritableSite is a Site whose commands run in a checkout with Git. It takes the files of the first host.
type WritableSite interface {
	Site
	// Track has Git track some files of the checkout, and Ignore has it ignore them.
	Track(names ...string)
	Ignore(names ...string)
	// WriteInContainer has a host's container write a file in place, or delete it if the content is empty. With atStop, the container
	// does so when it next stops. done gets the content that the container has seen before.
	WriteInContainer(host, path, content string, atStop bool, done func(before string))
	// ReadAtStart returns the mounted files as a host's container has found them when it started.
	ReadAtStart(host string) map[string]string
	// ReadSetAside returns the files that a host keeps for good, by any names.
	ReadSetAside(host string) map[string]string
}

// The contents of files begin with their origin.
const (
	fromCheckout    = "tracked"
	fromDevelopment = "ignored"
	fromContainer   = "written"
)

// containerWrite is the last thing that a container has done to a file.
type containerWrite struct {
	// content is empty for a deletion. base is the checkout's version that the host had before, if any.
	content, base string
	// mayBeSetAside is true if the user has asked for that, or if the container's successor had already started.
	mayBeSetAside bool
}

// writableStory is a generated sequence of deployments of a service that mounts a directory and a file without ":ro".
type writableStory struct {
	t      testing.TB
	site   WritableSite
	random *rand.Rand
	tally  Tally
	log    []string
	serial int

	// runs lists the hosts of the service.
	runs        []string
	startsFirst bool
	// tracked lists the checkout's files that Git does not ignore.
	tracked files
	// written has the writes of containers, by host and path. stopWrites counts those at a stop that may still fail a command.
	written    map[string]map[string]containerWrite
	stopWrites int
}

// RunWritable generates and runs a story about writable mounts, whose files both the checkout and the containers change.
// It fails the test at the first broken rule.
func RunWritable(t testing.TB, site WritableSite, seed uint64, edits int, tally Tally) {
	s := &writableStory{t: t, site: site, random: rand.New(rand.NewPCG(seed, 5)), tally: tally, tracked: files{}}
	s.runs = Hosts()[1 : 2+s.random.IntN(2)]
	s.written = map[string]map[string]containerWrite{"host2": {}, "host3": {}}

	lines := "host1\n" + strings.Join(s.runs, " web\n") + " web\n"
	if s.startsFirst = s.random.IntN(3) == 0; s.startsFirst {
		lines += "service web: start-first\n"
	}

	site.Image(Hosts()[0], "one", "1")
	site.Write(Hosts()[0], "compose.hosts", lines)
	s.writeTracked(Secret)
	s.writeTracked(Conf + "/a")
	s.release()
	s.deploy()

	for range edits {
		s.edit()
		s.deploy()
	}
}

func (s *writableStory) notef(format string, args ...any) {
	s.log = append(s.log, fmt.Sprintf(format, args...))
}

func (s *writableStory) fatalf(format string, args ...any) {
	s.t.Helper()
	s.t.Fatalf("%s\n\n%s", fmt.Sprintf(format, args...), strings.Join(s.log, "\n"))
}

func (s *writableStory) pick(from ...string) string { return from[s.random.IntN(len(from))] }

// nextContent returns a content that no file has had.
func (s *writableStory) nextContent(origin string) string {
	s.serial++

	return fmt.Sprint(origin, " ", s.serial)
}

func (s *writableStory) writeTracked(path string) {
	s.tracked[path] = s.nextContent(fromCheckout)
	s.site.Write(Hosts()[0], path, s.tracked[path])
	s.site.Track(path)
}

func (s *writableStory) deleteTracked(path string) {
	delete(s.tracked, path)
	s.site.Write(Hosts()[0], path, "")
}

// writeUndecided writes a file with a new name, and does not tell Git.
func (s *writableStory) writeUndecided(content string) {
	s.serial++

	path := fmt.Sprint(Conf, "/new", s.serial)
	s.tracked[path] = content
	s.site.Write(Hosts()[0], path, content)
}

func (s *writableStory) writeInContainer(host, path, content string, atStop bool) {
	s.site.WriteInContainer(host, path, content, atStop, func(before string) {
		// If the user has agreed to set a file aside, that covers what the container adds at its stop.
		earlier := s.written[host][path]
		write := containerWrite{content: content, base: earlier.base, mayBeSetAside: atStop && (s.startsFirst || earlier.mayBeSetAside)}
		if strings.HasPrefix(before, fromCheckout) {
			write.base = before
		}

		s.written[host][path] = write
		if atStop {
			s.stopWrites++
			s.tally["writes at a stop"]++
		}
	})
}

// release gives the service another variable.
func (s *writableStory) release() {
	const template = "name: %s\nservices:\n  web:\n    image: one\n    command: %s\n    stop_signal: SIGKILL\n" +
		"    healthcheck: {test: 'true', interval: 1s}\n    environment: {VERSION: '%d'}\n    volumes: ['./%s:/conf', './%s:/secret']\n"

	s.serial++
	s.site.Write(Hosts()[0], "compose.yaml", fmt.Sprintf(template, Name, command, s.serial, Conf, Secret))
}

// isPermanent reports whether a file keeps its mount in Git.
func isPermanent(path string) bool { return path == Secret || path == Conf+"/a" }

func (s *writableStory) edit() {
	path := s.pick(Secret, Conf+"/a", Conf+"/b", Conf+"/sub/c")
	removable := s.pick(Conf+"/b", Conf+"/sub/c")
	host := s.pick(s.runs...)

	edits := map[string]func(){
		"edit a tracked file":   func() { s.writeTracked(path) },
		"delete a tracked file": func() { s.deleteTracked(removable) },
		"add a file":            func() { s.writeUndecided(s.nextContent(fromCheckout)) },
		"rename a file": func() {
			if content := s.tracked[removable]; content != "" {
				s.deleteTracked(removable)
				s.writeUndecided(content)
			}
		},
		"write an ignored file": func() {
			ignored := s.pick(Conf+"/own", Conf+"/cache/d")
			s.site.Ignore(ignored)
			s.site.Write(Hosts()[0], ignored, s.nextContent(fromDevelopment))
		},
		"write beside the files": func() {
			s.writeInContainer(host, s.pick(Conf+"/own", Conf+"/sub/own"), s.nextContent(fromContainer), false)
		},
		"write in a container":  func() { s.writeInContainer(host, path, s.nextContent(fromContainer), false) },
		"delete in a container": func() { s.writeInContainer(host, removable, "", false) },
		"edit on both sides": func() {
			s.writeInContainer(host, path, s.nextContent(fromContainer), false)
			s.writeTracked(path)
		},
		"write at the stop": func() {
			s.writeInContainer(host, s.pick(path, path, Conf+"/own"), s.nextContent(fromContainer), true)
			s.writeTracked(path)
		},
		"release": s.release,
		"roll back": func() {
			output, ok := s.site.RollBack(Fault{}, "web")
			s.notef("rollback: %t\n%s", ok, output)
			s.checkWritten()
		},
	}

	name := s.pick(append(sorted(edits), "edit a tracked file", "edit a tracked file")...)
	s.notef("edit: %s (%s or %s, %s)", name, path, removable, host)
	s.tally[name]++
	edits[name]()
}

// deploy runs up until it succeeds, and follows its refusals as a user would.
func (s *writableStory) deploy() {
	const maxAttempts = 8

	fault := Fault{Kind: FaultKind(s.pick("", string(Interrupt), string(Kill), string(Fail))), After: s.random.Float64()}
	flags := []string{"--yes"}

	for range maxAttempts {
		if slices.Contains(flags, overwriteFlag) {
			s.allowSettingAside()
		}

		output, ok := s.site.Up(fault, flags...)
		s.notef("up %v %v: %t\n%s", flags, fault, ok, output)
		s.checkWritten()

		if ok {
			s.checkDeployed()
			s.checkSecondUp()
			return
		}

		if fault.Kind == "" {
			flags = append(flags, s.followRefusal(output)...)
		}
		fault = Fault{}
	}

	s.fatalf("up does not finish the job")
}

// followRefusal resolves what has stopped an undisturbed up, and returns further flags. The story must have given it a reason.
func (s *writableStory) followRefusal(output string) (flags []string) {
	for _, host := range s.runs {
		for _, path := range sorted(s.written[host]) {
			isConflict := s.tracked[path] != "" && s.tracked[path] != s.written[host][path].base
			if isConflict && hasLineWith(output, host+" has changed", path) {
				return s.resolveConflict(path)
			}
		}
	}

	if s.stopWrites == 0 {
		s.fatalf("up fails without a reason")
	}
	s.stopWrites--

	return nil
}

// resolveConflict either keeps the hosts' version of a file, or returns the flag that overwrites all conflicting files.
func (s *writableStory) resolveConflict(path string) (flags []string) {
	if !isPermanent(path) && s.random.IntN(2) == 0 {
		s.tally["files that leave Git"]++
		delete(s.tracked, path)
		s.site.Ignore(path)

		return nil
	}

	s.tally["overwritten files"]++

	return []string{overwriteFlag}
}

// allowSettingAside notes that the user agrees to overwrite the present conflicts, which include those of an earlier attempt's stop.
func (s *writableStory) allowSettingAside() {
	for _, writes := range s.written {
		for other, write := range writes {
			write.mayBeSetAside = write.mayBeSetAside || (s.tracked[other] != "" && s.tracked[other] != write.base)
			writes[other] = write
		}
	}
}
