package enter

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/plainfile"
)

// When the host replaces or deletes a file, Linux detaches the mounts on that file in all other mount namespaces. The thread
// that has started a command therefore stays in the command's mount namespace, and mounts the container's files again.

const (
	// firstRetry is the pause after a failed mount, as while the host has deleted a file and not yet written the new one. Each
	// further failure doubles it.
	firstRetry = time.Millisecond
	// checkInterval is the longest time between two checks. The kernel reports no event if the host renames a covered file
	// away, and creates a new one. inotify would, but a user has only 128 instances of it by default.
	checkInterval = time.Second
)

// mountedFile is a container's file, and the path below a root directory that it covers.
type mountedFile struct {
	folder             plainfile.Folder // the source's directory, which stays open because its path may get hidden
	name, root, target string
}

type mountedFiles []mountedFile

// mountFiles bind-mounts files, which are keyed by target, in the calling thread's mount namespace. If chroot is not empty,
// the targets are below that directory, and those that it lacks are left out.
func mountFiles(files map[string]string, chroot string) (mounted mountedFiles, _ error) {
	for target, source := range files {
		file := mountedFile{name: filepath.Base(source), root: cmp.Or(chroot, "/"), target: target}
		err := file.openAndMount(filepath.Dir(source))
		if chroot != "" && errors.Is(err, errNoTarget) {
			continue
		}
		if err != nil {
			mounted.close()
			return nil, &os.LinkError{Op: "bind", Old: source, New: filepath.Join(file.root, target), Err: err}
		}
		mounted = append(mounted, file)
	}
	return mounted, nil
}

// openAndMount opens the source's directory and mounts the file. After an error the directory is closed.
func (f *mountedFile) openAndMount(directory string) (err error) {
	if f.folder, err = plainfile.OpenFolder(directory, false); err != nil {
		return err
	}
	if err = f.mount(); err != nil {
		_ = f.folder.Close() // a directory
	}
	return err
}

// close closes the sources' directories. The mounts stay.
func (files mountedFiles) close() {
	for _, f := range files {
		_ = f.folder.Close() // a directory
	}
}

var errNoTarget = fmt.Errorf("the file to cover is missing: %w", unix.ENOENT)

// openTarget opens the target and its directory with O_PATH. It follows no symbolic link out of the root directory, and
// opens a target that is a link itself. Otherwise the host would uncover the target by replacing either of two files.
func (f mountedFile) openTarget() (directory, target *os.File, _ error) {
	root, err := os.OpenFile(f.root, unix.O_PATH|unix.O_DIRECTORY, 0)
	if err != nil {
		return nil, nil, err
	}
	defer root.Close() //nolint:errcheck // a directory

	how := &unix.OpenHow{Flags: unix.O_PATH | unix.O_DIRECTORY | unix.O_CLOEXEC, Resolve: unix.RESOLVE_IN_ROOT}
	var directoryFD int
	if f.root == "/" { // some seccomp filters forbid openat2
		directoryFD, err = unix.Open(filepath.Dir(f.target), int(how.Flags), 0)
	} else {
		directoryFD, err = unix.Openat2(int(root.Fd()), filepath.Dir(f.target), how)
	}
	if err != nil {
		return nil, nil, asMissingTarget(err)
	}

	targetFD, err := unix.Openat(directoryFD, filepath.Base(f.target), unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		_ = unix.Close(directoryFD) // a directory
		return nil, nil, asMissingTarget(err)
	}
	return os.NewFile(uintptr(directoryFD), filepath.Dir(f.target)), os.NewFile(uintptr(targetFD), f.target), nil
}

func asMissingTarget(err error) error {
	if errors.Is(err, unix.ENOENT) {
		return errNoTarget
	}
	return err
}

// mount bind-mounts the source over the target. It refuses a source that is not a regular file, because the container may
// have replaced the file. A FIFO would block the command, and a symbolic link could expose a host file.
func (f mountedFile) mount() error {
	source, err := f.folder.Open(f.name, os.O_RDONLY)
	if err != nil {
		return err
	}
	defer source.Close() //nolint:errcheck // read only

	directory, target, err := f.openTarget()
	if err != nil {
		return err
	}
	defer directory.Close() //nolint:errcheck // a directory
	defer target.Close()    //nolint:errcheck // only a path
	return unix.Mount(fmt.Sprintf("/proc/self/fd/%d", source.Fd()), fmt.Sprintf("/proc/self/fd/%d", target.Fd()), "", unix.MS_BIND, "")
}

// isCovered reports whether any file is mounted on the target. A command that mounts a file of its own there keeps it.
func (f mountedFile) isCovered() bool {
	directory, target, err := f.openTarget()
	if err != nil {
		return false
	}
	defer directory.Close() //nolint:errcheck // a directory
	defer target.Close()    //nolint:errcheck // only a path

	// Without an ID, leave the target alone: each check would add another mount.
	ofDirectory, ofTarget := mountID(directory), mountID(target)
	return ofDirectory == "" || ofDirectory != ofTarget
}

// mountID returns the ID of the mount that a file is on, or "" if it is unknown. statx reports it only from Linux 5.8 on.
func mountID(file *os.File) string {
	info, _ := os.ReadFile(fmt.Sprintf("/proc/self/fdinfo/%d", file.Fd()))
	_, rest, _ := bytes.Cut(info, []byte("mnt_id:"))
	id, _, _ := bytes.Cut(rest, []byte("\n"))
	return string(id)
}

// keepMounted mounts each file again whose target the host replaces, until the process of a pidfd has exited. It must run
// on the thread that has mounted the files.
func (files mountedFiles) keepMounted(pidfd int) {
	// The mount table of a thread reports POLLPRI when it changes (proc_pid_mounts(5)). poll ignores the descriptor -1.
	table, err := unix.Open("/proc/thread-self/mountinfo", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err == nil {
		defer unix.Close(table) //nolint:errcheck // read only
	}

	retry := firstRetry
	for {
		pause := checkInterval
		if files.mountAgain() {
			retry = firstRetry
		} else {
			pause = retry
			retry = min(2*retry, checkInterval)
		}

		events := []unix.PollFd{{Fd: int32(pidfd), Events: unix.POLLIN}, {Fd: int32(table), Events: unix.POLLPRI}}
		_, _ = unix.Poll(events, int(pause.Milliseconds())) // an interrupted call only brings the next check forward
		if events[0].Revents != 0 {
			return
		}
	}
}

// mountAgain mounts the files whose targets are uncovered, and reports whether all are covered now.
func (files mountedFiles) mountAgain() (allCovered bool) {
	allCovered = true
	for _, f := range files {
		if !f.isCovered() && f.mount() != nil {
			allCovered = false
		}
	}
	return allCovered
}
