package dockerapi

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// The functions here read /proc. Processes and descriptors come and go meanwhile, so what cannot be read counts as absent.

// descriptor is an open file of a process.
type descriptor struct {
	pid int
	// link is its path below /proc, and target what that points to, such as "socket:[4711]".
	link, target string
}

// isOpen reports whether the process still has the file under the same number.
func (d descriptor) isOpen() bool {
	target, err := os.Readlink(d.link)
	return err == nil && target == d.target
}

// listenersAt returns the Unix sockets of this network namespace that listen at a path, as targets of descriptors.
func listenersAt(path string) (out []string) {
	// The columns of /proc/net/unix, and the flag __SO_ACCEPTCON (proc_net(5)).
	const flags, inode, name, listening = 3, 6, 7, "00010000"
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return nil
	}
	table, _ := os.ReadFile("/proc/thread-self/net/unix")
	for line := range strings.Lines(string(table)) {
		fields := strings.Fields(line)
		if len(fields) <= name || fields[flags] != listening || !strings.HasSuffix(line, "/"+filepath.Base(path)+"\n") {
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

// findDescriptor searches processes, in order, for a descriptor with one of the targets.
func findDescriptor(pids []int, targets []string) (_ descriptor, found bool) {
	for _, pid := range pids {
		directory := filepath.Join("/proc", strconv.Itoa(pid), "fd")
		entries, _ := os.ReadDir(directory)
		for _, entry := range entries {
			link := filepath.Join(directory, entry.Name())
			if target, _ := os.Readlink(link); slices.Contains(targets, target) {
				return descriptor{pid, link, target}, true
			}
		}
	}
	return descriptor{}, false
}
