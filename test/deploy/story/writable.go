package story

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// WritableSite is a Site whose commands run in a checkout with Git. It takes the files of the first host.
type WritableSite interface {
	Site
	// Track has Git track some files of the checkout.
	Track(names ...string)
}

// writableStory is a generated sequence of deployments of a service that mounts a directory and a file without ":ro".
type writableStory struct {
	t      testing.TB
	site   WritableSite
	random *rand.Rand
	tally  Tally
	log    []string
	serial int

	// runs lists the hosts of the service. tracked has the checkout's tracked files.
	runs    []string
	tracked files
	// written has the files that containers have written, by host.
	written map[string]files
}

// RunWritable generates and runs a story about tracked and untracked files in writable mounts, to which containers write too.
// It fails the test at the first broken rule.
func RunWritable(t testing.TB, site WritableSite, seed uint64, edits int, tally Tally) {
	s := &writableStory{t: t, site: site, random: rand.New(rand.NewPCG(seed, 5)), tally: tally, tracked: files{}}
	s.runs = Hosts()[1 : 2+s.random.IntN(2)]
	s.written = map[string]files{"host2": {}, "host3": {}}

	site.Image(Hosts()[0], "one", "1")
	site.Write(Hosts()[0], "compose.hosts", "host1\n"+strings.Join(s.runs, " web\n")+" web\n")
	s.writeTracked(Secret)
	s.writeTracked(Conf + "/a")
	s.release()
	s.deploy()

	for range edits {
		s.edit()
		s.deploy()
	}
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
	s.tracked[path] = s.nextContent("tracked")
	s.site.Write(Hosts()[0], path, s.tracked[path])
	s.site.Track(path)
}

// release gives the service another variable.
func (s *writableStory) release() {
	const template = "name: %s\nservices:\n  web:\n    image: one\n    command: %s\n    stop_signal: SIGKILL\n" +
		"    healthcheck: {test: 'true', interval: 1s}\n    environment: {VERSION: '%d'}\n    volumes: ['./%s:/conf', './%s:/secret']\n"

	s.serial++
	s.site.Write(Hosts()[0], "compose.yaml", fmt.Sprintf(template, Name, command, s.serial, Conf, Secret))
}

func (s *writableStory) edit() {
	path := s.pick(Secret, Conf+"/a", Conf+"/b", Conf+"/sub/c")
	host := s.pick(s.runs...)

	edits := map[string]func(){
		"edit a tracked file": func() { s.writeTracked(path) },
		"delete a tracked file": func() {
			if path != Secret && path != Conf+"/a" { // the mounts stay
				delete(s.tracked, path)
				s.site.Write(Hosts()[0], path, "")
			}
		},
		"write an untracked file": func() { s.site.Write(Hosts()[0], s.pick(Conf+"/own", Conf+"/cache/d"), s.nextContent("untracked")) },
		"write in a container": func() {
			path = s.pick(path, Conf+"/own")
			s.written[host][path] = s.nextContent("written")
			s.site.Write(host, path, s.written[host][path])
		},
		"release": s.release,
		"roll back": func() {
			output, ok := s.site.RollBack(Fault{}, "web")
			s.log = append(s.log, fmt.Sprintf("rollback: %t\n%s", ok, output))
			s.checkWritten()
		},
	}

	name := s.pick(append(sorted(edits), "edit a tracked file", "edit a tracked file")...)
	s.log = append(s.log, fmt.Sprintf("edit: %s (%s, %s)", name, path, host))
	s.tally[name]++
	edits[name]()
}

func (s *writableStory) deploy() {
	up := func(fault Fault) (string, bool) {
		output, ok := s.site.Up(fault, "--yes", "--overwrite-files")
		s.log = append(s.log, fmt.Sprintf("up %v: %t\n%s", fault, ok, output))
		s.checkWritten()

		return output, ok
	}

	output, ok := up(Fault{Kind: FaultKind(s.pick("", string(Interrupt), string(Kill), string(Fail))), After: s.random.Float64()})
	if !ok {
		output, ok = up(Fault{})
	}
	if !ok {
		s.fatalf("up does not finish the job")
	}

	s.checkDeployed(output)
}

// checkWritten checks that each file that a container has written is still there, and that no host has an untracked file.
func (s *writableStory) checkWritten() {
	for _, host := range s.runs {
		found := s.site.Observe(host).Files

		for path, content := range s.written[host] {
			if found[path] != content {
				s.fatalf("on %s, %s has become %q, and a container had written %q", host, path, found[path], content)
			}
		}
		if slices.ContainsFunc(slices.Collect(maps.Values(found)), func(content string) bool { return strings.HasPrefix(content, "untracked") }) {
			s.fatalf("%s has an untracked file of the checkout: %v", host, found)
		}
	}
}

// checkDeployed checks that each host has the tracked files. Only in a mount that a container has written to may one differ,
// and a warning must then name it.
func (s *writableStory) checkDeployed(output string) {
	isData := func(path string) bool {
		mount, _, _ := strings.Cut(path, "/")
		return slices.ContainsFunc(s.runs, func(host string) bool {
			return slices.ContainsFunc(sorted(s.written[host]), func(written string) bool { return strings.HasPrefix(written, mount) })
		})
	}

	for _, host := range s.runs {
		found := s.site.Observe(host).Files

		for _, path := range slices.Concat(sorted(s.tracked), sorted(found)) {
			switch {
			case found[path] == s.tracked[path]:
				s.tally["deployed files"]++
			case !isData(path):
				s.fatalf("%s has %q in %s, and the checkout %q", host, found[path], path, s.tracked[path])
			case s.tracked[path] != "" && !hasLineWith(output, "warning: "+host+" ", path):
				s.fatalf("no warning says that %s differs on %s", path, host)
			}
		}
	}
}
