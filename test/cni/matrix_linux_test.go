package cni

import (
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

var update = flag.Bool("update", false, "write the matrix of docs/runtimes/README.md")

// overlayNetwork is the flags of "dnet network create" for the network of the matrix.
const overlayNetwork = "--driver overlay"

// oneInterface reports whether $LIBNETWORK_ONE_INTERFACE asks for that option on the network. "make long ONLY=runtimes/versions" runs the
// columns both ways.
func oneInterface() bool { return os.Getenv("LIBNETWORK_ONE_INTERFACE") != "" }

// limitPatience is how long a promise gets that a runtime is known not to keep. Those that are kept take a second or two.
const limitPatience = 3 * time.Second

// promise is a row of the matrix.
type promise struct {
	title string
	// flags are those that the row needs of its container.
	flags string
	// check returns why the promise is not kept. If what it presupposes fails, it ends the test, whatever the cell says.
	check func(*subject) error
}

// scene is a container and the promises that are checked on it, in this order. Scenes run side by side.
type scene struct {
	container string
	// port, unless zero, publishes a service that is named like the container's alias.
	port int
	// alone is true if the container is the service's only backend. Otherwise "spare" is another.
	alone    bool
	promises []promise
}

// limit is a line of the manual, which says why a runtime does not keep some promises.
type limit struct {
	reason string
	// broken has the titles of the promises, each with a regular expression for the error of its check.
	broken map[string]string
	// only, if set, restricts the limit to some versions of the runtime. A cell's yes or no is that of the current ones.
	only age
}

// age says whether a runtime is older than the version that changed what it does. The verb "age" prints it.
type age string

const (
	oldVersions     age = "old"
	currentVersions age = "current"
)

// TestMatrix checks each promise with each runtime. A promise must be kept, unless the runtime has a limit for it: then it must
// fail in the way that the limit says.
func TestMatrix(t *testing.T) {
	kerneltest.RequireRoot(t)
	if signal.Ignored(syscall.SIGHUP) { // as under nohup; runc sometimes passes that on, and a container's shell then cannot trap it
		signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	}
	for _, r := range matrixRuntimes() {
		t.Run(r.title, func(t *testing.T) {
			if !r.short {
				kerneltest.NeedLong(t)
			}
			t.Parallel()
			if oneInterface() {
				checkColumn(t, r, overlayNetwork+" --opt one_interface=true")
				return
			}
			checkColumn(t, r, overlayNetwork)
		})
	}
}

// checkColumn plays all scenes in one cluster, on a network that is created with the given flags.
func checkColumn(t *testing.T, r matrixRuntime, network string) {
	all := scenes()
	c := newMatrixCluster(t, r, network, all)
	c.play(t, all[0])
	if t.Failed() { // the others need its container
		return
	}
	var group sync.WaitGroup
	for _, s := range all[1:] {
		group.Go(func() { c.play(t, s) })
	}
	group.Wait()
}

// play starts a scene's container, and checks its promises.
func (c *matrixCluster) play(t *testing.T, s scene) {
	var flags []string
	for _, p := range s.promises {
		if _, limited := c.failure(p); p.flags != "" && (!limited || c.takes(p.flags)) {
			flags = append(flags, p.flags)
		}
	}
	one := &subject{matrixCluster: c, name: s.container, port: s.port, flags: strings.Join(flags, " ")}
	if err := one.start("start"); err != nil {
		t.Error(err)
		return
	}
	if s.container == "near" {
		c.near = one.itself()
	}
	for _, p := range s.promises {
		t.Run(strings.ReplaceAll(p.title, "`", ""), func(t *testing.T) {
			failure, limited := c.failure(p)
			one.t, one.limited = t, limited
			switch err := p.check(one); {
			case !limited && err != nil:
				t.Error(err)
			case limited && err == nil:
				t.Error("it works, but the manual says that it does not: remove the limit from matrixRuntimes")
			case limited && !regexp.MustCompile(failure).MatchString(err.Error()):
				t.Errorf("want a failure that matches %q, got: %v", failure, err)
			}
		})
	}
}

// failure returns the regular expression for the error of a promise that the runtime does not keep.
func (c *matrixCluster) failure(p promise) (_ string, limited bool) {
	for _, l := range c.runtime.limits {
		if failure, is := l.broken[p.title]; is && (l.only == "" || l.only == c.age) {
			return failure, true
		}
	}
	return "", false
}

// await waits for something that a check presupposes.
func (s *subject) await(what string, try func() error) {
	s.t.Helper()
	s.must(testhost.Await(kerneltest.Limit, what, try))
}

// soon waits for what is promised. What is known not to work gets a fixed time, and must then succeed twice, because a busy machine
// can look like a policy.
func (s *subject) soon(what string, try func() error) error {
	if !s.limited {
		return testhost.Await(kerneltest.Limit, what, try)
	}
	time.Sleep(limitPatience)
	if err := try(); err != nil {
		return err
	}
	return try()
}

func (s *subject) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// TestMatrixPage compares the manual with what TestMatrix demands. With -update it writes the manual.
func TestMatrixPage(t *testing.T) {
	const path = "../../docs/runtimes/README.md"
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	written := string(regexp.MustCompile(`(?m)^\| Promise \|.*\n(\|.*\n)+\n(\d+\. .*\n)*`).Find(page))
	switch want := matrixPage(t); {
	case written == "":
		t.Errorf("%s has no table of promises", path)
	case *update:
		if err := os.WriteFile(path, []byte(strings.Replace(string(page), written, want, 1)), 0o644); err != nil {
			t.Fatal(err)
		}
	case written != want:
		t.Errorf("%s differs (-update writes it) from:\n%s", path, want)
	}
}

// matrixPage returns the table, and below it the reason for each limit.
func matrixPage(t *testing.T) string {
	runtimes := matrixRuntimes()
	var table, notes strings.Builder
	table.WriteString("| Promise |")
	for _, r := range runtimes {
		fmt.Fprintf(&table, " %s |", r.title)
	}
	table.WriteString("\n|---|" + strings.Repeat("---|", len(runtimes)) + "\n")
	var reasons []string
	for _, s := range scenes() {
		for _, p := range s.promises {
			fmt.Fprintf(&table, "| %s |", p.title)
			for _, r := range runtimes {
				cell := "yes"
				for _, l := range r.limits {
					if _, is := l.broken[p.title]; !is {
						continue
					}
					delete(l.broken, p.title)
					if !slices.Contains(reasons, l.reason) {
						reasons = append(reasons, l.reason)
						fmt.Fprintf(&notes, "%d. %s\n", len(reasons), l.reason)
					}
					if l.only != oldVersions {
						cell = strings.Replace(cell, "yes", "**no**", 1)
					}
					cell += fmt.Sprintf(" (%d)", slices.Index(reasons, l.reason)+1)
				}
				fmt.Fprintf(&table, " %s |", cell)
			}
			table.WriteString("\n")
		}
	}
	for _, r := range runtimes {
		for _, l := range r.limits {
			for title := range l.broken {
				t.Errorf("%s has a limit for %q, which is no promise", r.title, title)
			}
		}
	}
	return table.String() + "\n" + notes.String()
}
