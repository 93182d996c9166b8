package story

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
)

// IgnoredSite is a WritableSite whose hosts can lose their disks.
type IgnoredSite interface {
	WritableSite
	Reinstall(host string)
	// ReadMount returns a host's files below a directory of the project, by their paths in the project.
	ReadMount(host, name string) map[string]string
}

// The writable mounts of an ignoredStory.
const (
	buildMount    = "dist"
	databaseMount = "pgdata"
)

// ignoredMount is what the oracle knows of a writable mount in which Git tracks no file.
type ignoredMount struct {
	// inCheckout lists the checkout's files by their paths in the project.
	inCheckout files
	// agreesToCopy is the user's answer. mustBeCurrent is true until something excuses the hosts from having the checkout's files.
	agreesToCopy, mustBeCurrent bool
	// frozen lists, for each host on which a container has written, all files that the mount must contain from then on.
	frozen map[string]files
}

// ignoredStory is a generated sequence of deployments of a service that mounts a build and the developer's own database.
type ignoredStory struct {
	writableStory
	site   IgnoredSite
	mounts map[string]*ignoredMount
	// hasLostHost is true from a reinstallation until the next successful up.
	hasLostHost bool
}

// RunIgnored generates and runs a story about writable mounts that Git does not track. It fails the test if something that a
// container has written is lost or mixed with the checkout's files, or if a host gets files without the user's consent.
func RunIgnored(t testing.TB, site IgnoredSite, seed uint64, edits int, tally Tally) {
	s := &ignoredStory{site: site, mounts: map[string]*ignoredMount{}}
	s.writableStory = writableStory{t: t, site: site, random: rand.New(rand.NewPCG(seed, 6)), tally: tally}
	s.runs = Hosts()[1 : 2+s.random.IntN(2)]

	site.Image(Hosts()[0], "one", "1")
	site.Write(Hosts()[0], "compose.hosts", "host1\n"+strings.Join(s.runs, " web\n")+" web\nservice web: own-data=/www own-data=/data\n")

	for _, name := range []string{buildMount, databaseMount} {
		agrees := name == buildMount || s.random.IntN(3) == 0 // a few users seed production from their own database
		s.mounts[name] = &ignoredMount{inCheckout: files{}, agreesToCopy: agrees, mustBeCurrent: agrees, frozen: map[string]files{}}
		s.writeInCheckout(name, "a")

		if s.random.IntN(3) > 0 { // otherwise there is no repository, or the user has forgotten the rule
			site.Ignore(name)
		}
	}

	s.release()
	s.deploy()

	for range edits {
		s.edit()
		s.deploy()
	}
}

// release gives the service another variable.
func (s *ignoredStory) release() {
	const template = "name: %s\nservices:\n  web:\n    image: one\n    command: %s\n    stop_signal: SIGKILL\n" +
		"    healthcheck: {test: 'true', interval: 1s}\n    environment: {VERSION: '%d'}\n    volumes: ['./%s:/www', './%s:/data']\n"

	s.serial++
	s.site.Write(Hosts()[0], "compose.yaml", fmt.Sprintf(template, Name, command, s.serial, buildMount, databaseMount))
}

func (s *ignoredStory) writeInCheckout(mount, name string) {
	path := mount + "/" + name
	s.mounts[mount].inCheckout[path] = s.nextContent(fromDevelopment)
	s.site.Write(Hosts()[0], path, s.mounts[mount].inCheckout[path])
}

// writeInContainer has a container write a file, or delete it if the content is empty.
func (s *ignoredStory) writeInContainer(host, mount, name, content string, atStop bool) {
	s.site.WriteInContainer(host, mount+"/"+name, content, atStop, func(before string) {
		if before == content { // it has deleted a missing file
			return
		}

		s.mounts[mount].mustBeCurrent = false
		s.mounts[mount].frozen[host] = s.site.ReadMount(host, mount)
		if atStop {
			s.stopWrites++
			s.tally["writes at a stop"]++
		}
	})
}

func (s *ignoredStory) edit() {
	mount, name, host := s.pick(buildMount, databaseMount), s.pick("a", "b", "sub/c"), s.pick(s.runs...)

	edits := map[string]func(){
		"edit the checkout": func() { s.writeInCheckout(mount, name) },
		"delete in the checkout": func() {
			delete(s.mounts[mount].inCheckout, mount+"/"+name)
			s.site.Write(Hosts()[0], mount+"/"+name, "")
		},
		"remove the path from the checkout": func() {
			clear(s.mounts[mount].inCheckout)
			s.site.Write(Hosts()[0], mount, "")
		},
		"write in a container":  func() { s.writeInContainer(host, mount, name, s.nextContent(fromContainer), false) },
		"delete in a container": func() { s.writeInContainer(host, mount, name, "", false) },
		"write at the stop": func() {
			s.writeInContainer(host, mount, name, s.nextContent(fromContainer), true)
			s.writeInCheckout(mount, s.pick("a", "new"))
		},
		"release":   s.release,
		"reinstall": func() { s.reinstall(host) },
		"roll back": func() {
			output, ok := s.site.RollBack(Fault{}, "web")
			s.notef("rollback: %t\n%s", ok, output)
			s.checkSafe()
		},
	}

	chosen := s.pick(append(sorted(edits), "edit the checkout", "edit the checkout", "edit the checkout")...)
	s.notef("edit: %s (%s/%s, %s)", chosen, mount, name, host)
	s.tally[chosen]++
	edits[chosen]()
}

// reinstall replaces the only host of the service, which must then start empty. A replica may be filled like its peer.
func (s *ignoredStory) reinstall(host string) {
	if len(s.runs) > 1 {
		return
	}

	s.site.Reinstall(host)
	s.hasLostHost = true

	for _, mount := range s.mounts {
		mount.mustBeCurrent = false
		mount.frozen[host] = files{}
	}
}

// deploy runs up until it succeeds, and follows its refusals as a user would.
func (s *ignoredStory) deploy() {
	const maxAttempts = 8

	fault := Fault{Kind: FaultKind(s.pick("", string(Interrupt), string(Kill), string(Fail))), After: s.random.Float64()}
	flags := []string{"--yes"}

	for range maxAttempts {
		before := s.readMounts()
		output, ok := s.site.Up(fault, flags...)
		s.notef("up %v %v: %t\n%s", flags, fault, ok, output)
		s.checkSafe()

		if ok {
			s.hasLostHost = false
			s.checkCurrent(before)
			for _, host := range s.runs {
				s.site.Observe(host) // this drops the events so far
			}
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

// followRefusal answers what has stopped an undisturbed up, and returns further flags. The story must have given it a reason.
func (s *ignoredStory) followRefusal(output string) (flags []string) {
	switch {
	case s.hasLostHost && strings.Contains(output, "--leave-data web"):
		return []string{"--leave-data", "web"}
	case strings.Contains(output, "--copy-mount"):
		for _, name := range sorted(s.mounts) {
			if s.mounts[name].agreesToCopy {
				flags = append(flags, "--copy-mount="+name)
			} else { // this leaves an empty directory, as the printed command does
				s.site.Write(s.runs[0], name+"/file", "content")
				s.site.Write(s.runs[0], name+"/file", "")
			}
		}
	case s.stopWrites > 0:
		s.stopWrites--
	default:
		s.fatalf("up fails without a reason")
	}

	return flags
}

// readMounts returns the files of each mount on each host, by "HOST MOUNT".
func (s *ignoredStory) readMounts() map[string]files {
	found := map[string]files{}
	for _, host := range s.runs {
		for name := range s.mounts {
			found[host+" "+name] = s.site.ReadMount(host, name)
		}
	}

	return found
}

// checkSafe checks the rules that hold after any command, even an interrupted one.
func (s *ignoredStory) checkSafe() {
	for name, mount := range s.mounts {
		for _, host := range s.runs {
			found := s.site.ReadMount(host, name)

			if want, isFrozen := mount.frozen[host]; isFrozen && !maps.Equal(found, want) {
				s.fatalf("on %s, the data in %s has become %v, and was %v", host, name, found, want)
			}
			for path, content := range found {
				if !mount.agreesToCopy && strings.HasPrefix(content, fromDevelopment) {
					s.fatalf("%s has %s without the user's consent", host, path)
				}
			}
		}
	}
}

// checkCurrent checks that the hosts have the checkout's files in each copied mount, or keep theirs if the checkout lacks it.
func (s *ignoredStory) checkCurrent(before map[string]files) {
	for key, found := range s.readMounts() {
		_, name, _ := strings.Cut(key, " ")
		mount := s.mounts[name]

		want := mount.inCheckout
		if len(want) == 0 {
			want = before[key]
		}

		if mount.mustBeCurrent && !maps.Equal(found, want) {
			s.fatalf("%s has %v, want %v", key, found, want)
		}
		if mount.mustBeCurrent {
			s.tally["current mounts"]++
		}
	}
}
