package story

import (
	"maps"
	"slices"
	"strings"
)

// checkWritten checks that nothing that a container has written is lost, and that no host has a file that Git ignores.
func (s *writableStory) checkWritten() {
	for _, host := range s.runs {
		found := s.site.Observe(host).Files
		anywhere := slices.AppendSeq(slices.Collect(maps.Values(found)), maps.Values(s.site.ReadSetAside(host)))

		for path, write := range s.written[host] {
			isSetAside := write.mayBeSetAside && slices.Contains(anywhere, write.content)
			if write.content != "" && found[path] != write.content && !isSetAside {
				s.fatalf("on %s, %s has become %q, and a container had written %q", host, path, found[path], write.content)
			}
		}

		for path, content := range found {
			if strings.HasPrefix(content, fromDevelopment) {
				s.fatalf("%s has %s, which Git ignores", host, path)
			}
		}
	}
}

// checkDeployed checks that each host has the tracked files, and that its container has started with them. A file may differ only if
// a container has changed it, and the checkout has not.
func (s *writableStory) checkDeployed() {
	for _, host := range s.runs {
		found := s.site.Observe(host).Files
		atStart := s.site.ReadAtStart(host)

		for _, path := range slices.Concat(sorted(s.tracked), sorted(found), sorted(atStart), sorted(s.written[host])) {
			want := s.tracked[path]
			write, isWritten := s.written[host][path]

			switch {
			case isWritten && found[path] == write.content && (want == "" || want == write.base):
				s.tally["files that are data"]++
			case isWritten && write.content == "" && want != "" && want == write.base:
				s.fatalf("%s has %s again, which a container had deleted", host, path)
			case found[path] != want:
				s.fatalf("%s has %q in %s, and the checkout %q", host, found[path], path, want)
			case atStart[path] != want:
				s.fatalf("the container on %s has started with %q in %s, and the checkout has %q", host, atStart[path], path, want)
			default:
				s.tally["deployed files"]++
				s.checkSetAside(host, write)
				delete(s.written[host], path)
			}
		}
	}
}

// checkSetAside checks that a host keeps a container's version of a file for good, once the checkout's has taken its place.
func (s *writableStory) checkSetAside(host string, write containerWrite) {
	if write.content != "" && !slices.Contains(slices.Collect(maps.Values(s.site.ReadSetAside(host))), write.content) {
		s.fatalf("%s has not set %q aside", host, write.content)
	}
}

// checkSecondUp checks that a further up replaces no container, whatever the containers have written.
func (s *writableStory) checkSecondUp() {
	output, ok := s.site.Up(Fault{}, "--yes")

	for _, host := range s.runs {
		if events := s.site.Observe(host).Events; !ok || len(events) > 0 {
			s.fatalf("a second up causes %v on %s:\n%s", events, host, output)
		}
	}
}
