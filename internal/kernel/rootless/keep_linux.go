package rootless

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// roleVariable is the environment variable that makes this executable run as a helper process. The keeper creates the
// namespaces and waits until they are unused. The holder sleeps inside them to keep them alive. The tuner configures
// pasta's link inside them, and exits.
const (
	roleVariable = "DNET_ROOTLESS"
	keeper       = "keeper"
	holder       = "holder"
	tuner        = "tuner"
)

const (
	// report is the file descriptor on which the keeper process writes its startup error. On success it is closed
	// without output.
	report = 3 // the first of exec.Cmd.ExtraFiles
	// lookInterval is how often the keeper process checks whether any process still runs in the namespaces.
	lookInterval = 5 * time.Second
)

// runRole runs this process as the helper that role names; see roleVariable. It returns only on failure.
func runRole(role string) error {
	if err := os.Unsetenv(roleVariable); err != nil {
		return err
	}
	if role == holder {
		return hold()
	}
	if role == tuner {
		if err := lengthenTapQueue(); err != nil {
			return err
		}
		os.Exit(0)
	}

	syscall.CloseOnExec(report)
	to := os.NewFile(report, "report")
	if err := keep(runtimeFolder(), to); err != nil {
		_, _ = to.WriteString(err.Error())
		os.Exit(1)
	}
	os.Exit(0)
	return nil
}

// start launches the keeper, a background process that creates the user's namespaces. It waits until the namespaces are
// ready, and returns the PID of a process in them.
func start(folder string) (pid int, err error) {
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return 0, err
	}
	if err := findPasta(); err != nil {
		return 0, err
	}
	self, err := os.Executable()
	if err != nil {
		return 0, err
	}
	from, to, err := os.Pipe()
	if err != nil {
		return 0, err
	}
	defer from.Close() //nolint:errcheck // read only
	command := exec.Command(self)
	command.Dir, command.Env, command.ExtraFiles = "/", append(os.Environ(), roleVariable+"="+keeper), []*os.File{to}
	command.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := errors.Join(command.Start(), to.Close()); err != nil {
		return 0, err
	}
	said, err := io.ReadAll(from)
	if err != nil {
		return 0, err
	}
	if len(said) > 0 {
		return 0, errors.New(string(said))
	}
	pid, err = namespacePID(filepath.Join(folder, nameOfFile))
	if pid == 0 && err == nil {
		err = errors.New("the process that holds the namespaces has exited")
	}
	return pid, err
}

// keep is the keeper's main loop. It creates the namespaces, closes ready, and returns once no process runs in them any
// more.
func keep(folder string, ready io.Closer) error {
	runtime.LockOSThread() // Pdeathsig would kill the children if this thread exited
	file, err := os.OpenFile(filepath.Join(folder, nameOfFile), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	if err := lock(file); err != nil {
		return err
	}
	held, err := startHolder()
	if err != nil {
		return err
	}
	defer held.Process.Kill() //nolint:errcheck // it may have ended
	pid := held.Process.Pid
	sockets, err := serveSockets(folder, pid)
	if err != nil {
		return err
	}
	defer sockets.Close() //nolint:errcheck // the process ends
	relay, err := connect(pid)
	if err != nil {
		return err
	}
	defer func() { relay.stop() }()
	if err := errors.Join(file.Truncate(0), writeAt(file, strconv.Itoa(pid)), ready.Close()); err != nil {
		return err
	}
	for idle := 0; idle < 2; time.Sleep(lookInterval) {
		select {
		case <-relay.ended: // pasta was killed: restart it, so that at least new connections work
			restarted, err := connect(pid)
			if err != nil {
				return err
			}
			relay = restarted
		default:
		}
		idle++
		if used(pid) {
			idle = 0
		}
	}
	return os.Remove(file.Name())
}

// lock takes the file's exclusive lock. It retries for a second, because commands that check for the namespaces hold
// the lock briefly.
func lock(file *os.File) error {
	for end := time.Now().Add(time.Second); ; time.Sleep(10 * time.Millisecond) {
		if err := unix.Flock(int(file.Fd()), unix.LOCK_EX|unix.LOCK_NB); err == nil {
			return nil
		} else if time.Now().After(end) {
			return fmt.Errorf("another process is creating the namespaces; try again: %w", err)
		}
	}
}

func writeAt(file *os.File, text string) error {
	_, err := file.WriteAt([]byte(text), 0)
	return err
}

// startHolder starts the process that keeps the namespaces alive. It runs in new user, network and mount namespaces, in
// which this user is root.
func startHolder() (*exec.Cmd, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	command := exec.Command(self)
	command.Env = append(os.Environ(), roleVariable+"="+holder)
	command.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  unix.CLONE_NEWUSER | unix.CLONE_NEWNET | unix.CLONE_NEWNS,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Geteuid(), Size: 1}}, GidMappings: []syscall.SysProcIDMap{{HostID: os.Getegid(), Size: 1}},
		Pdeathsig: syscall.SIGKILL,
	}
	if err := command.Start(); err != nil {
		return nil, explainNoUserNamespaces(err)
	}
	return command, nil
}

// hold replaces this process with "sleep infinity", which keeps the namespaces alive.
func hold() error {
	// Later mounts on the machine propagate into the namespaces, but not the other way round.
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""); err != nil {
		return err
	}
	sleep, err := exec.LookPath("sleep")
	if err != nil {
		return err
	}
	return syscall.Exec(sleep, []string{"sleep", "infinity"}, os.Environ())
}

// connect starts pasta for the network namespace of a process, and waits until the namespace is connected.
func connect(pid int) (*pasta, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}

	target := strconv.Itoa(pid)
	prepare := func() error {
		if !connected(pid) {
			return errNotConnected
		}
		helper := exec.Command("nsenter", "--target", target, "--user", "--net", "--preserve-credentials", "--", self)
		helper.Env = append(os.Environ(), roleVariable+"="+tuner)
		if out, err := helper.CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, bytes.TrimSpace(out))
		}
		return nil
	}
	return startPasta(context.Background(), prepare, "--tcp-ns", loopbackForwarding(), "--tcp-ports", "auto", target)
}

// loopbackForwarding returns the value for pasta's --tcp-ns option. It is "none", except for an old pasta such as
// Debian 12's. An old pasta needs "auto", or it detects no new listeners in either direction. As a side effect, "auto"
// forwards the machine's ports to the namespace's loopback, which only containers on the host network can reach.
//
// An old pasta may report no version number, so it is recognised by the missing --map-host-loopback option.
func loopbackForwarding() string {
	help, _ := exec.Command("pasta", "--help").CombinedOutput() // old versions exit with an error
	if strings.Contains(string(help), "--tcp-ns") && !strings.Contains(string(help), "--map-host-loopback") {
		return "auto"
	}
	return "none"
}

// used reports whether any other process runs in the user namespace of the process with the given PID.
func used(holder int) bool {
	own, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/user", holder))
	if err != nil {
		return false
	}
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return true
	}
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err != nil || pid == holder {
			continue
		}
		if link, err := os.Readlink("/proc/" + e.Name() + "/ns/user"); err == nil && link == own {
			return true
		}
	}
	return false
}
