package dockerapi

import (
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// The functions here read /proc. Processes and descriptors come and go meanwhile, so an unreadable entry counts as absent.

// descriptor is an open file of a process.
type descriptor struct {
	pid int
	// link is its path below /proc, and target is the link's target, such as "socket:[4711]".
	link, target string
}

// isOpen reports whether the process still has the file under the same number.
func (d descriptor) isOpen() bool {
	target, err := os.Readlink(d.link)
	return err == nil && target == d.target
}

// The flags of a socket in /proc/net/unix: with and without __SO_ACCEPTCON.
const listening, connected = "00010000", "00000000"

// socketsAt returns this network namespace's Unix sockets that are bound to path, in the form of /proc/PID/fd links, such as
// "socket:[4711]". kind selects listening or connected sockets.
func socketsAt(path, kind string) (out []string) {
	const flags, inode, name = 3, 6, 7 // columns (proc_net(5))
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return nil
	}
	table, _ := os.ReadFile("/proc/thread-self/net/unix")
	for line := range strings.Lines(string(table)) {
		fields := strings.Fields(line)
		if len(fields) <= name || fields[flags] != kind || !strings.HasSuffix(line, "/"+filepath.Base(path)+"\n") {
			continue
		}
		if bound, _ := filepath.EvalSymlinks(strings.Join(fields[name:], " ")); bound == path {
			out = append(out, "socket:["+fields[inode]+"]")
		}
	}
	return out
}

// processes returns the IDs of all visible processes. Init comes first.
func processes() (out []int) {
	entries, _ := os.ReadDir("/proc")
	for _, entry := range entries {
		if pid, err := strconv.Atoi(entry.Name()); err == nil {
			out = append(out, pid)
		}
	}
	return out
}

// parentOf returns the ID of a process's parent, or 0.
func parentOf(pid int) int {
	status, _ := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "status"))
	_, rest, _ := strings.Cut(string(status), "\nPPid:\t")
	number, _, _ := strings.Cut(rest, "\n")
	parent, _ := strconv.Atoi(number)
	return parent
}

// descriptors yields the open files of a process.
func descriptors(pid int) iter.Seq[descriptor] {
	return func(yield func(descriptor) bool) {
		directory := filepath.Join("/proc", strconv.Itoa(pid), "fd")
		entries, _ := os.ReadDir(directory)
		for _, entry := range entries {
			link := filepath.Join(directory, entry.Name())
			if target, err := os.Readlink(link); err == nil && !yield(descriptor{pid, link, target}) {
				return
			}
		}
	}
}

// findDescriptor searches processes, in order, for a descriptor with one of the targets.
func findDescriptor(pids []int, targets []string) (_ descriptor, found bool) {
	for _, pid := range pids {
		for d := range descriptors(pid) {
			if slices.Contains(targets, d.target) {
				return d, true
			}
		}
	}
	return descriptor{}, false
}
