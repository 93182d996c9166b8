package story

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"
)

// checkRemovals checks each version that a command has deleted or replaced on a host.
func (s *checkoutStory) checkRemovals(before map[string]files, mayOverwrite bool) {
	deployer := s.checkouts[s.from]
	for host, now := range s.readHosts() {
		for path, content := range before[host] {
			if now[path] == content {
				continue
			}
			s.tally["removed versions"]++

			_, state := s.site.Directories(host)
			switch {
			case !slices.Contains(slices.Collect(maps.Values(readTree(state, "."))), content):
				s.fatalf("%s has lost its last copy of %q in %s", host, content, path)
			case !deployer.had[content] && !mayOverwrite:
				s.fatalf("%s has removed %q from %s, and has never had it", s.from, content, host)
			case path == ignoredKey && now[path] == "" && !deployer.hadHere[content]:
				s.fatalf("a new directory has deleted the ignored %q on %s", content, host)
			}

			for _, c := range s.checkouts {
				delete(c.deployed, host+" "+content)
			}
		}
	}
}

func (s *checkoutStory) checkSameFiles(before map[string]files, cause string) {
	for host, now := range s.readHosts() {
		if !maps.Equal(now, before[host]) {
			s.fatalf("%s has changed the files of %s from %v to %v", cause, host, before[host], now)
		}
	}
}

// checkRefusal checks that a refusal changes nothing, and names a file that the deploying host has not deployed.
func (s *checkoutStory) checkRefusal(before map[string]files, output string) {
	s.checkSameFiles(before, "a refusal")

	for _, host := range s.runs {
		for path, content := range before[host] {
			isForeign := content != before[s.from][path] && !s.checkouts[s.from].deployed[host+" "+content]
			isNamed := hasLineWith(output, host+" ", path, overwriteFlag) || hasLineWith(output, host+" has changed", path)
			if isForeign && isNamed {
				return
			}
		}
	}
	s.fatalf("up refuses to change files that %s has deployed itself", s.from)
}

// checkDeployed checks the files after a successful command. Only an ignored file, or one in another checkout, may
// differ, and only with a warning.
func (s *checkoutStory) checkDeployed(output string) {
	all := s.readHosts()
	want := all[s.from]

	for _, host := range s.runs {
		for _, path := range slices.Concat(sorted(want), sorted(all[host])) {
			if all[host][path] == want[path] {
				if host == receiver { // on the others, the user changes files too
					s.checkouts[s.from].deployed[host+" "+want[path]] = true
				}
				continue
			}

			mayStay := s.checkouts[host] != nil || (path == ignoredKey && want[path] == "")
			if !mayStay || !warnsOf(output, host, path) {
				s.fatalf("%s has %q in %s, and the project %q", host, all[host][path], path, want[path])
			}
			s.tally["files that stay"]++
		}
	}
}

// warnsOf reports whether a warning names a host's file. If a whole subdirectory differs, the warning names only that.
func warnsOf(output, host, file string) bool {
	start := "warning: " + host + " "
	if hasLineWith(output, start, file) {
		return true
	}

	directory := filepath.Dir(file)
	return directory != Conf && (hasLineWith(output, start, directory+";") || hasLineWith(output, start, directory+" "))
}

func hasLineWith(output string, texts ...string) bool {
	for line := range strings.Lines(output) {
		if !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(line, text) }) {
			return true
		}
	}
	return false
}
