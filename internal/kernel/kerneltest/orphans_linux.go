package kerneltest

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// adoptOrphans makes this process a subreaper, so that it inherits the tests' orphaned processes and can kill them at
// the end. Some programs, such as dnet-wireguard, outlive the daemon on purpose, and a test namespace has no shutdown
// that would end them.

func adoptOrphans() error { return unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) }

// reapUntil reaps children, as init would, until the one with the given PID has exited.
func reapUntil(pid int) (status unix.WaitStatus, _ error) {
	for {
		ended, err := unix.Wait4(-1, &status, 0, nil)
		if ended == pid || (err != nil && !errors.Is(err, unix.EINTR)) {
			return status, err
		}
	}
}

// guardName is the first argument of the processes that StartGuard starts.
const guardName = "kerneltest-guard"

// StartGuard starts a command that undoes something which would outlast a killed test. The command gets SIGTERM when the
// test binary dies, and must then exit by itself: it is waited for, not killed, and signals to the test's process group
// do not reach it.
func StartGuard(command *exec.Cmd) error {
	command.Args[0] = guardName
	command.SysProcAttr = &unix.SysProcAttr{Setsid: true, Pdeathsig: unix.SIGTERM}
	return StartChild(command)
}

func isGuard(pid int) bool {
	arguments, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/cmdline") // a process that has exited needs no sparing
	return strings.HasPrefix(string(arguments), guardName+"\x00")
}

// killOrphans kills all children, including the orphans that this process inherits from them. It waits for guards.
func killOrphans() {
	for all := children(); len(all) > 0; all = children() {
		for _, pid := range all {
			if !isGuard(pid) && unix.Kill(pid, unix.SIGKILL) != nil { // the PID cannot have been reused: a child keeps it until it is reaped
				return
			}
		}
		if _, err := reapUntil(all[0]); err != nil {
			return
		}
	}
}

// children returns the PIDs of this process's children. It returns none if /proc belongs to another PID namespace,
// where PIDs refer to other processes. That is harmless: when tests run in their own PID namespace, all processes in it
// end with the first one.
func children() (pids []int) {
	if self, _ := os.Readlink("/proc/self"); self != strconv.Itoa(os.Getpid()) {
		return nil
	}
	files, _ := filepath.Glob("/proc/[0-9]*/status") // the pattern is valid
	parent := "\nPPid:\t" + strconv.Itoa(os.Getpid()) + "\n"
	for _, file := range files {
		if status, err := os.ReadFile(file); err == nil && strings.Contains(string(status), parent) {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file))) // the name is numeric
			pids = append(pids, pid)
		}
	}
	return pids
}
