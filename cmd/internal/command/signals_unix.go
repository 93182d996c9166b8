//go:build unix

package command

import (
	"os"
	"syscall"
)

// programSignals returns the signals that dnet handles while it runs a child process. dnet must forward those in passOn
// to the child. It must ignore those in the "here" result, because the terminal already sends them to the child.
func programSignals(atTerminal bool) (passOn, here []os.Signal) {
	passOn = []os.Signal{syscall.SIGTERM, syscall.SIGHUP, syscall.SIGUSR1, syscall.SIGUSR2}
	keys := []os.Signal{syscall.SIGINT, syscall.SIGQUIT}
	if atTerminal {
		return passOn, keys
	}
	return append(passOn, keys...), nil
}

// sentSignals returns the signals that "dnet kill" can send, by name: KILL, and those that "dnet run" always forwards
// to its child.
func sentSignals() map[string]os.Signal {
	return map[string]os.Signal{"KILL": os.Kill, "TERM": syscall.SIGTERM, "HUP": syscall.SIGHUP, "USR1": syscall.SIGUSR1, "USR2": syscall.SIGUSR2}
}

// ownSession returns attributes that start a process in a new session, so that it outlives the terminal and gets none
// of its signals.
func ownSession() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setsid: true} }

// keepFromPrograms sets close-on-exec on a descriptor.
func keepFromPrograms(descriptor int) { syscall.CloseOnExec(descriptor) }

// signalNumber returns a signal's number.
func signalNumber(s os.Signal) int {
	number, ok := s.(syscall.Signal)
	if !ok {
		return 0
	}
	return int(number)
}
