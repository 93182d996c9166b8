package sysctl

import (
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// path is the root directory of the sysctls. The network sysctls below it are those of the calling thread's namespace.
const path = "/proc/sys/"

// lookups is how many sysctl directories a Root opens before it replaces its private procfs instance with a new one.
//
// A procfs instance caches each lookup, and /proc/sys/net/ipv4 is a different directory in each network namespace. With
// 1,000 namespaces, every lookup compares 1,000 cached entries of that name (proc_sys_compare in
// fs/proc/proc_sysctl.c), which takes a millisecond. Replacing the instance keeps the cache small, and takes 0.1 ms.
const lookups = 32

// Root is a private, unmounted procfs instance in which the sysctls of many namespaces are opened. The zero value is
// ready to use. It is safe for concurrent use.
type Root struct {
	mu   sync.Mutex // guards the fields below
	proc *os.File
	left int // lookups until proc is replaced
}

// open opens a directory below /proc/sys for the calling thread's namespace.
func (r *Root) open(area string) (*os.File, error) {
	// If /proc/sys is mounted read-only, do not use the private procfs instance, which would bypass that restriction.
	var stat unix.Statfs_t
	if err := unix.Statfs(path, &stat); r != nil && err == nil && stat.Flags&unix.ST_RDONLY == 0 {
		if file := r.try(area); file != nil {
			return file, nil
		}
	}
	return os.OpenFile(path+area, unix.O_PATH|unix.O_DIRECTORY, 0)
}

// try opens the sysctl directory sys/AREA in the private procfs instance. It returns nil on failure.
func (r *Root) try(area string) *os.File {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.left == 0 {
		r.renew()
		r.left = lookups
	}
	r.left--
	if r.proc == nil {
		return nil
	}
	fd, err := unix.Openat(int(r.proc.Fd()), "sys/"+area, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil
	}
	return os.NewFile(uintptr(fd), area)
}

// renew replaces the private procfs instance with a new one. If the kernel is older than Linux 5.2 or refuses to create
// an instance, the Root is left without one.
func (r *Root) renew() {
	r.drop()
	fs, err := unix.Fsopen("proc", unix.FSOPEN_CLOEXEC)
	if err != nil {
		return
	}
	defer unix.Close(fs) //nolint:errcheck // nothing is written
	if unix.FsconfigCreate(fs) != nil {
		return
	}
	if fd, err := unix.Fsmount(fs, unix.FSMOUNT_CLOEXEC, 0); err == nil {
		r.proc = os.NewFile(uintptr(fd), "proc")
	}
}

func (r *Root) drop() {
	if r.proc != nil {
		_ = r.proc.Close() // nothing was written
		r.proc = nil
	}
}

// Close closes the procfs instance. The Root can be used again afterwards.
func (r *Root) Close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.drop()
	r.left = 0
}
