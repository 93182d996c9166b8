package histories

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

const (
	pidFile = "/run/libnetwork/pid"
	// Paths on a host's disk: its membership file, and the directory with its copies of etcd data.
	hostFile   = "libnetwork/cluster/host.json"
	copiesDir  = "libnetwork/cluster-copies"
	standbyDir = "libnetwork/cluster/standby"
	// askTime is the timeout for a read-only request, which may never be answered without quorum.
	askTime = 5 * time.Second
)

// host is a simulated machine. Its "disk" is the directory that it sees as /var/lib.
type host struct {
	lab    *lab
	number int
	// machine is nil while the host is off.
	machine *testhost.Machine
	daemon  *testhost.Process
	api     *client.Client
	cut     bool
	// hasContainer is true from the start of the host's container until the history stops or disconnects it.
	hasContainer bool
	// images records the contents of each snapshot, by its number.
	images map[int]image
}

func (h *host) String() string  { return fmt.Sprint("h", h.number) }
func (h *host) address() string { return fmt.Sprint("192.0.2.", h.number) }
func (h *host) disk() string    { return filepath.Join(h.lab.dir, h.String()) }
func (h *host) log() string     { return h.disk() + ".log" }
func (h *host) socket() string  { return "unix://" + h.machine.File("/run/libnetwork/dnet.sock") }
func (h *host) online() bool    { return h.machine != nil && !h.cut }

func (h *host) snapshotDir(number int) string { return fmt.Sprintf("%s.snapshot%d", h.disk(), number) }

func (h *host) boot() {
	l := h.lab
	machine, err := testhost.Boot(fmt.Sprintf(`mkdir -p %[1]s /run/libnetwork; mount --bind %[1]s /var/lib; mount -t proc proc /proc
		mount -t tmpfs -o mode=755 run /run/libnetwork; echo %[2]s >/proc/sys/kernel/hostname`, h.disk(), h))
	l.must(err)
	h.machine = machine
	h.api, err = client.New(h.socket())
	l.must(err)
	l.must(l.router.Shell(fmt.Sprintf("ip link add %s up type veth peer name eth0 netns %s", h, machine.Namespace())))
	h.setCut(h.cut)
	l.must(machine.Shell(fmt.Sprintf(`ip link set lo up; ip link set eth0 address 02:00:00:00:00:0%d up
		ip addr add %s/24 dev eth0; ip route add default via %s`, h.number, h.address(), testhost.Router)))
	h.start()
}

// setCut disconnects the host from the LAN, or reconnects it. Its link keeps its carrier, as in a network partition.
func (h *host) setCut(cut bool) {
	h.cut = cut
	master := "master lan"
	if cut {
		master = "nomaster"
	}
	if h.machine != nil {
		h.lab.must(h.lab.router.Shell(fmt.Sprintf("ip link set %s %s", h, master)))
	}
}

// start runs the daemon as the child of a shell. If it were nsenter's direct child, nsenter would suspend itself when a
// snapshot suspends the daemon.
func (h *host) start() {
	var err error
	h.daemon, err = h.machine.StartDaemon(pidFile, fmt.Sprintf(`sh -c '%s/dnetd >>%s 2>&1 & echo $! >%s; wait $!'`, h.lab.programs, h.log(), pidFile))
	h.lab.must(err)
	h.lab.must(testhost.Await(2*kerneltest.Limit, "the daemon of "+h.String(), func() error {
		_, err := ask(h, h.api.Info)
		return err
	}))
}

func (h *host) restart() {
	h.lab.must(h.daemon.Stop(syscall.SIGTERM))
	h.start()
}

// purge runs the package's teardown script, and reports whether that has deleted the host's data. The daemon runs again afterwards.
func (h *host) purge() bool {
	l := h.lab
	script, err := filepath.Abs("../../packaging/teardown")
	l.must(err)
	// The hosts share /etc and /opt with the machine that runs the test, so the script must not undo "dnet setup".
	programs := h.disk() + ".purge"
	wrapper := fmt.Sprintf("#!/bin/sh\nprogram=${0##*/}\n[ \"$3\" = setup ] || exec %s/$program \"$@\"\n", l.programs)
	l.must(errors.Join(os.MkdirAll(programs, 0o755), os.WriteFile(programs+"/dnet", []byte(wrapper), 0o755), os.WriteFile(programs+"/dnetd", []byte(wrapper), 0o755)))
	l.must(h.daemon.Stop(syscall.SIGTERM))
	out, _ := h.machine.Command(fmt.Sprintf("sh %s %s", script, programs)).CombinedOutput() // it cannot delete /run/libnetwork, a mount point
	l.note("  %s: %.500s", h, brief(string(out)))
	_, err = os.Stat(filepath.Join(h.disk(), "libnetwork"))
	purged := errors.Is(err, fs.ErrNotExist)
	if !purged && !strings.Contains(string(out), "DNET_PURGE_FORCE") {
		l.t.Fatalf("the purge of %s has failed after it left the cluster: %s", h, out)
	}
	h.start()
	return purged
}

// powerOff disconnects the host before it kills it, so that other hosts do not see connections being closed.
func (h *host) powerOff() error {
	if h.machine == nil {
		return nil
	}
	var exited error
	if h.daemon != nil && !h.daemon.Running() {
		exited = fmt.Errorf("the daemon of %s has exited by itself", h)
	}
	err := errors.Join(exited, h.lab.router.Shell("ip link delete "+h.String()), h.machine.PowerOff())
	if h.daemon != nil {
		_ = h.daemon.Wait() // it was killed
	}
	h.api.Close()
	h.machine, h.daemon, h.hasContainer = nil, nil, false
	return err
}

// snapshot copies the host's disk. It suspends the daemon and its children meanwhile, so that the copy is consistent.
func (h *host) snapshot(number int) {
	script := fmt.Sprintf("cp -a --sparse=always %s %s", h.disk(), h.snapshotDir(number))
	if h.machine == nil {
		h.lab.must(h.lab.router.Shell(script))
		return
	}
	h.lab.must(h.machine.Shell(fmt.Sprintf(`daemon=$(cat %s); kill -STOP $daemon
		children=$(grep -slE "^PPid:.$daemon$" /proc/[0-9]*/status | cut -d / -f 3)
		for child in $children; do kill -STOP $child; done
		%s; kill -CONT $children $daemon`, pidFile, script)))
}

// replaceDisk powers the host off, and gives it a copy of a snapshot, or an empty disk for the number 0.
func (h *host) replaceDisk(number int) {
	h.lab.must(errors.Join(h.powerOff(), os.RemoveAll(h.disk())))
	if number == 0 {
		h.lab.must(os.Mkdir(h.disk(), 0o755))
		return
	}
	h.lab.must(h.lab.router.Shell(fmt.Sprintf("cp -a --sparse=always %s %s", h.snapshotDir(number), h.disk())))
}

var markerPattern = regexp.MustCompile(`mark\d{3}`)

// markersIn returns the markers in the etcd databases and standby backups below a directory, or nil if there are none.
func markersIn(dir string) (found set[string]) {
	// Ignore errors, because a daemon may move files during the walk. Missing a marker only makes the test's check weaker.
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		var data []byte
		switch filepath.Base(path) {
		case "db":
			data, _ = os.ReadFile(path)
		case "dump.json":
			if dump, _ := membership.Data(filepath.Dir(path)).SavedDump(); dump != nil {
				for _, entry := range dump.Entries {
					data = append(data, entry.Value...)
				}
			}
		default:
			return nil
		}
		if found == nil {
			found = make(set[string])
		}
		for _, marker := range markerPattern.FindAll(data, -1) {
			found[string(marker)] = true
		}
		return nil
	})
	return found
}

func inUseOn(disk string) set[string] {
	return markersIn(filepath.Join(disk, "libnetwork/cluster/store"))
}

func standbyOn(disk string) set[string] { return markersIn(filepath.Join(disk, standbyDir)) }

// asideOn returns the markers in the copies of etcd data that a host has set aside, and in its standby backup.
func asideOn(disk string) set[string] {
	found := make(set[string])
	maps.Copy(found, markersIn(filepath.Join(disk, copiesDir)))
	maps.Copy(found, standbyOn(disk))
	return found
}

// votes reports whether the host knows that its etcd member is a voting member. A learner has the data too, but does not
// count towards quorum.
func (h *host) votes() bool {
	var own struct{ Stores []string }
	text, _ := os.ReadFile(filepath.Join(h.disk(), hostFile)) // a host outside the cluster has none
	return json.Unmarshal(text, &own) == nil && slices.Contains(own.Stores, h.address()+":2387")
}

// dnet runs a dnet command, and writes the command and its output to the journal.
func (h *host) dnet(arguments ...string) (string, error) {
	ctx, cancel := context.WithTimeout(h.lab.t.Context(), 4*kerneltest.Limit)
	defer cancel()
	command := exec.CommandContext(ctx, filepath.Join(h.lab.programs, "dnet"), arguments...)
	command.Env = append(os.Environ(), "DNET_HOST="+h.socket())
	out, err := command.CombinedOutput()
	result := "ok"
	if err != nil {
		result = err.Error()
	}
	h.lab.note("  %s$ dnet %s: %s: %.500s", h, brief(strings.Join(arguments, " ")), result, brief(string(out)))
	h.lab.must(ctx.Err())
	return string(out), err
}

var tokenPattern = regexp.MustCompile(`dnet-1-\S+`)

// brief formats a text as one line, and removes any join tokens from it.
func brief(text string) string {
	return tokenPattern.ReplaceAllString(strings.Join(strings.Fields(text), " "), "TOKEN")
}

func ask[T any](h *host, request func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(h.lab.t.Context(), askTime)
	defer cancel()
	return request(ctx)
}

// view is the cluster as one host lists it.
type view struct {
	// outside is true for a host that is in no cluster.
	outside, quorum bool
	// ids is the sorted list of the cluster's hosts, each as NAME=ID. self is this host's own entry in that list.
	self string
	ids  []string
	// members counts the etcd members, whether they run or not.
	members int
}

func (h *host) view() (v view) {
	if _, err := os.Stat(filepath.Join(h.disk(), hostFile)); err != nil {
		return view{outside: true}
	}
	hosts, err := ask(h, h.api.Hosts)
	v.quorum = err == nil && len(hosts) > 0
	for _, other := range hosts {
		id := fmt.Sprintf("%s=%.12s", other.Name, other.ID)
		v.ids = append(v.ids, id)
		if other.Self {
			v.self = id
		}
		v.quorum = v.quorum && other.Status != httpapi.HostNoQuorum
		if other.Store {
			v.members++
		}
	}
	slices.Sort(v.ids)
	return v
}

// inForce returns the value of each policy and service that the host lists.
func (h *host) inForce() (map[string]string, error) {
	return ask(h, func(ctx context.Context) (map[string]string, error) {
		values := make(map[string]string)
		policies, policyErr := h.api.Policies(ctx, network)
		for _, p := range policies {
			values["policy "+p.Name+"."+network] = p.Name
		}
		services, serviceErr := h.api.BalancedServices(ctx, network)
		for _, s := range services {
			values["service "+s.Name+"."+network] = slices.Max(append(s.Aliases, s.Name))
		}
		return values, errors.Join(policyErr, serviceErr)
	})
}
