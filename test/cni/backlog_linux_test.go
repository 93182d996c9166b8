package cni

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"
)

// raiseBacklog lengthens the accept queue of a container's nc, given its directory in its host's /proc and its command line.
//
// BusyBox's nc listens with a backlog of 2, and the scenes connect concurrently. If the queue is full when a handshake with a SYN cookie
// ends, only the client has a connection, and it waits for the server's greeting forever.
func raiseBacklog(server, commandLine string) error {
	namespace, err := os.Readlink(server + "/ns/net")
	if err != nil {
		return err
	}
	all, err := filepath.Glob("/proc/[0-9]*") // the host has its own PID namespace, and pidfd_open needs a PID of ours
	for _, directory := range all {
		if other, _ := os.Readlink(directory + "/ns/net"); other != namespace { // empty if the process has ended
			continue
		}
		if arguments, _ := os.ReadFile(directory + "/cmdline"); string(arguments) == commandLine && listens(directory) {
			pid, _ := strconv.Atoi(filepath.Base(directory))
			return listenAgain(pid)
		}
	}
	return errors.Join(err, errors.New("the server has ended"))
}

// listenAgain sets the largest backlog on the listening socket of a process.
func listenAgain(pid int) error {
	process, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(process) }()
	for number := range 16 {
		socket, err := unix.PidfdGetfd(process, number, 0)
		if err != nil {
			continue
		}
		if listening, _ := unix.GetsockoptInt(socket, unix.SOL_SOCKET, unix.SO_ACCEPTCONN); listening == 1 {
			return errors.Join(unix.Listen(socket, unix.SOMAXCONN), unix.Close(socket))
		}
		_ = unix.Close(socket)
	}
	return errors.New("the server does not listen yet")
}
