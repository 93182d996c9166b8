package rootless

import (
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

	"github.com/docker/libnetwork/internal/cnm"
)

// roleVariable is the environment variable that makes this executable run as one of two helper processes. The keeper
// creates the namespaces and waits until they are unused. The holder sleeps inside them to keep them alive.
const (
	roleVariable = "DNET_ROOTLESS"
	keeper       = "keeper"
	holder       = "holder"
)

const (
	// report is the file descriptor on which the keeper process writes its startup error. On success it is closed
	// without output.
	report = 3 // the first of exec.Cmd.ExtraFiles
	// connectTime is how long pasta may take to set up the network.
	connectTime = 10 * time.Second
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
	if _, err := exec.LookPath("pasta"); err != nil {
		return 0, cnm.E("", cnm.Unavailable, errors.New("pasta is not installed, and rootless networks need it to reach the host's network: install the package passt, or run as root"))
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
	sockets, err := serveSockets(folder)
	if err != nil {
		return err
	}
	defer sockets.Close() //nolint:errcheck // the process ends
	held, err := startHolder()
	if err != nil {
		return err
	}
	defer held.Process.Kill() //nolint:errcheck // it may have ended
	pid := held.Process.Pid
	relay, ended, err := connect(pid)
	if err != nil {
		return err
	}
	defer func() { _ = relay.Process.Kill() }()
	if err := errors.Join(file.Truncate(0), writeAt(file, strconv.Itoa(pid)), ready.Close()); err != nil {
		return err
	}
	for idle := 0; idle < 2; time.Sleep(lookInterval) {
		select {
		case <-ended: // pasta was killed: restart it, so that at least new connections work
			if relay, ended, err = connect(pid); err != nil {
				return err
			}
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
		return nil, fmt.Errorf("this system does not allow unprivileged users to create namespaces (kernel.unprivileged_userns_clone, "+
			"kernel.apparmor_restrict_unprivileged_userns and user.max_user_namespaces in /proc/sys say why): %w", err)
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

// connect starts pasta for the network namespace of a process, and waits until the namespace has a route. The returned
// channel is closed when pasta exits.
func connect(pid int) (command *exec.Cmd, ended chan struct{}, err error) {
	// Stop containers from reaching the machine's loopback. By default pasta allows that, both through the gateway's
	// address and by port forwarding. Also turn off forwarding of UDP ports, because older versions of pasta scan for
	// them only once. The daemon relays UDP ports itself.
	command = exec.Command("pasta", "--config-net", "--foreground", "--quiet", "--no-map-gw", "--tcp-ns", loopbackForwarding(), "--udp-ns", "none",
		"--tcp-ports", "auto", "--udp-ports", "none", strconv.Itoa(pid))
	ended = make(chan struct{})
	var said strings.Builder
	command.Stdout, command.Stderr, command.SysProcAttr = &said, &said, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := command.Start(); err != nil {
		return nil, nil, err
	}
	go func() { _ = command.Wait(); close(ended) }()
	for end := time.Now().Add(connectTime); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		select {
		case <-ended:
			return nil, nil, fmt.Errorf("pasta does not connect the namespaces: %s", strings.TrimSpace(said.String()))
		default:
		}
		if connected(pid) {
			return command, ended, nil
		}
	}
	_ = command.Process.Kill()
	return nil, nil, fmt.Errorf("pasta has not connected the namespaces within %s", connectTime)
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

// connected reports whether a process's network namespace has a route through a link other than the loopback.
func connected(pid int) bool {
	for _, name := range []string{"route", "ipv6_route"} {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/%s", pid, name))
		for line := range strings.Lines(string(text)) {
			if fields := strings.Fields(line); err == nil && fields[0] != "Iface" && fields[len(fields)-1] != "lo" {
				return true
			}
		}
	}
	return false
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
