package engine_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// What a container may cost, with some room: a program that makes more of these for each container has become
// slower on each machine, however fast the one is that the tests run on.
const (
	maxDatagrams   = 9   // of netlink; two are for the gratuitous ARP
	maxSystemCalls = 170 // those by which threads wait for each other are left out
)

const (
	// countedChild is the variable that makes the test binary the program whose system calls are counted.
	countedChild = "LIBNETWORK_TEST_COUNTED"
	// beforeAttach and afterAttach are no processes: asking for their groups marks the place in the list.
	beforeAttach, afterAttach = 1 << 30, 1<<30 + 1
	// counted is how many attachments are. The cheapest stands for all: the engine's periodic comparison may run during one.
	counted = 10
)

// TestCostOfAttach counts what the kernel is asked for while another process attaches a container.
func TestCostOfAttach(t *testing.T) {
	kerneltest.RequireRoot(t)
	if os.Getenv(countedChild) != "" {
		attachCounted(t)
		return
	}
	file := filepath.Join(t.TempDir(), "calls")
	c := exec.Command("strace", "--follow-forks", "--seccomp-bpf", "--output="+file,
		"--trace=!futex,nanosleep,clock_nanosleep,epoll_pwait,sched_yield,madvise,mmap,munmap,tgkill,getpid,gettid,rt_sigreturn,rt_sigprocmask,sigaltstack",
		os.Args[0], "-test.run=^TestCostOfAttach$")
	c.Env = append(os.Environ(), countedChild+"=1")
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	all := strings.Split(withoutNewNamespaces(string(text)), fmt.Sprintf("getpgid(%d", beforeAttach))[1:]
	if len(all) != counted {
		t.Fatalf("%d attachments are in the list of system calls, which begins with %.500s", len(all), text)
	}
	for i := range all {
		all[i], _, _ = strings.Cut(all[i], fmt.Sprintf("getpgid(%d", afterAttach))
	}
	count := func(calls, call string) int {
		return len(regexp.MustCompile(`(?m)^\d+ +`+call).FindAllString(calls, -1))
	}
	// The kernel has a thread begin a call again that would have to wait for a lock of network links.
	total := func(calls string) int { return count(calls, `\w+\(`) - strings.Count(calls, "ERESTART") }
	during := slices.MinFunc(all, func(a, b string) int { return total(a) - total(b) })
	processes := count(strings.Join(all, ""), `execve\(`)
	// A commit waits for the disk twice: for its pages, and for the page that says which ones count.
	commits := count(during, `fdatasync\(`) / 2
	datagrams := count(during, `send(to|msg|mmsg)\([^\n]*AF_NETLINK`)
	t.Logf("%d processes, %d commits, %d netlink datagrams, %d system calls", processes, commits, datagrams, total(during))
	if processes != 0 || commits != 1 || datagrams > maxDatagrams || total(during) > maxSystemCalls {
		t.Errorf("want 0 processes, 1 commit, at most %d datagrams and %d system calls; they were\n%s", maxDatagrams, maxSystemCalls, during)
	}
}

// withoutNewNamespaces leaves out what threads do from when they make a namespace until they leave it: the engine makes
// one for the next container soon after it has taken one, and on a busy machine that overlaps either end of the attachment.
func withoutNewNamespaces(calls string) string {
	var out strings.Builder
	making := make(map[string]bool)
	for line := range strings.Lines(calls) {
		thread, call, _ := strings.Cut(line, " ")
		switch call = strings.TrimSpace(call); {
		case strings.HasPrefix(call, "getpgid("):
			making[thread] = false
			out.WriteString(line)
		case strings.HasPrefix(call, "unshare(CLONE_NEWNET"):
			making[thread] = true
		case making[thread]:
			making[thread] = !strings.HasPrefix(call, "setns(")
		default:
			out.WriteString(line)
		}
	}
	return out.String()
}

// attachCounted attaches containers, each when all namespaces are ready that the engine makes in advance. The last ones
// are counted, and must get one of these. The others take those that were made before the first one had a DNS server:
// only then does the engine know where to have one ready, too.
func attachCounted(t *testing.T) {
	ctx := t.Context()
	opened, err := engine.Open(ctx, engine.Config{
		DataDir: t.TempDir(), ExecRoot: t.TempDir(), HostNamespace: kerneltest.NewNamespace(t),
		AnnounceCount: 1, // repeats for earlier containers would be counted too
	})
	if err != nil {
		t.Fatal(err)
	}
	e := opened
	defer e.Close()
	n, err := e.CreateNetwork(ctx, engine.Network{Name: "web", Driver: "bridge", EnableIPv4: true})
	if err != nil {
		t.Fatal(err)
	}
	attach := func(name string) {
		if _, _, err := e.Attach(ctx, engine.Sandbox{ContainerID: name}, engine.Endpoint{NetworkID: n.ID}); err != nil {
			t.Fatal(err)
		}
	}
	others := len(openNamespaces(t))
	var there map[string]bool
	readyFor := make(map[string]map[string]bool) // by container
	for i := range 1 + engine.ReadyNamespaces + counted {
		name := fmt.Sprint("c", i)
		if i <= engine.ReadyNamespaces {
			attach(name)
		} else {
			readyFor[name] = there
			_, _ = syscall.Getpgid(beforeAttach)
			attach(name)
			_, _ = syscall.Getpgid(afterAttach)
		}
		for end := time.Now().Add(kerneltest.Limit); len(there) < others+i+1+engine.ReadyNamespaces; time.Sleep(10 * time.Millisecond) {
			there = openNamespaces(t)
			if time.Now().After(end) {
				t.Fatalf("%d namespaces are open beside %d containers, and %d before; %d should be ready", len(there), i+1, others, engine.ReadyNamespaces)
			}
		}
	}
	for _, sb := range e.View().Sandboxes() {
		var its syscall.Stat_t
		if err := syscall.Stat(sb.Namespace.Path, &its); err != nil {
			t.Error(err)
		}
		if ready := readyFor[sb.ContainerID]; ready != nil && !ready[fmt.Sprintf("net:[%d]", its.Ino)] {
			t.Error("the container did not get a namespace that was ready")
		}
		if err := e.DeleteSandbox(ctx, sb); err != nil {
			t.Error(err)
		}
	}
	if err := e.DeleteNetwork(ctx, n); err != nil {
		t.Error(err)
	}
}

// openNamespaces returns the network namespaces that this process has descriptors of, as links in /proc name them.
func openNamespaces(t *testing.T) map[string]bool {
	t.Helper()
	files, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		t.Fatal(err)
	}
	out := make(map[string]bool)
	for _, file := range files {
		if link, _ := os.Readlink("/proc/self/fd/" + file.Name()); strings.HasPrefix(link, "net:") { // others may be closed by now
			out[link] = true
		}
	}
	return out
}
