package process

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// FindOutdated returns the processes that run one of the named programs, but from a binary that differs from the one in dir.
// It considers only processes of this user in this thread's network namespace. The caller must close each result.
func FindOutdated(dir string, names ...string) (out []Outdated) {
	if self, _ := os.Readlink("/proc/self"); self != strconv.Itoa(os.Getpid()) {
		return nil // the numbers in this /proc are those of another PID namespace
	}
	entries, _ := os.ReadDir("/proc") // it was just read
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if name, _ := programOf(pid); err != nil || !slices.Contains(names, name) {
			continue
		}
		p, err := Open(pid)
		if err != nil {
			continue // it has ended
		}
		name, deleted := programOf(pid) // again, since the number could have been reused before Open
		if slices.Contains(names, name) && isOurs(pid) && RunsOther(pid, filepath.Join(dir, name)) {
			out = append(out, Outdated{Process: p, Name: name, Deleted: deleted})
		} else {
			_ = p.Close() // nothing was written
		}
	}
	return out
}

func programOf(pid int) (name string, deleted bool) {
	path, _ := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid)) // a kernel thread has none
	return strings.CutSuffix(filepath.Base(path), " (deleted)")
}

func isOurs(pid int) bool {
	var owner unix.Stat_t
	own, _ := os.Readlink("/proc/thread-self/ns/net")
	its, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/net", pid))
	return err == nil && its == own && unix.Stat(fmt.Sprint("/proc/", pid), &owner) == nil && int(owner.Uid) == os.Geteuid()
}

// RunsOther reports whether the binary that a process runs differs in content from the file at path. It returns false if
// either cannot be read.
func RunsOther(pid int, path string) bool {
	running, err := os.Open(fmt.Sprintf("/proc/%d/exe", pid))
	if err != nil {
		return false
	}
	defer running.Close() //nolint:errcheck // it was only read
	installed, err := os.Open(path)
	if err != nil {
		return false
	}
	defer installed.Close() //nolint:errcheck // it was only read
	return differ(running, installed)
}

func differ(a, b *os.File) bool {
	infoA, errA := a.Stat()
	infoB, errB := b.Stat()
	switch {
	case errA != nil, errB != nil, os.SameFile(infoA, infoB):
		return false
	case infoA.Size() != infoB.Size():
		return true
	}
	const block = 64 << 10
	for blockA, blockB := make([]byte, block), make([]byte, block); errA == nil && errB == nil; {
		var lengthA, lengthB int
		lengthA, errA = io.ReadFull(a, blockA)
		lengthB, errB = io.ReadFull(b, blockB)
		if both := min(lengthA, lengthB); !bytes.Equal(blockA[:both], blockB[:both]) {
			return true
		}
	}
	return false
}

// Kill sends SIGKILL to the process, unless it has ended.
func (p *Process) Kill() error {
	raw, err := p.file.SyscallConn()
	if err != nil {
		return err
	}
	var sendErr error
	err = raw.Control(func(fd uintptr) { sendErr = unix.PidfdSendSignal(int(fd), unix.SIGKILL, nil, 0) })
	if errors.Is(sendErr, unix.ESRCH) {
		return nil
	}
	return errors.Join(err, sendErr)
}
