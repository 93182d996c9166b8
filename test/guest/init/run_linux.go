package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/test/guest/job"
)

// reporter writes events.
type reporter struct {
	mu   sync.Mutex // held while one is written
	port *json.Encoder
}

func (t *reporter) report(e job.Event) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	e.Seconds = uptime()
	return t.port.Encode(e)
}

// run runs one program to its end and reports it. An error is one of the guest, not of the
// program.
func run(t *reporter, index int, p job.Program) error {
	if err := t.report(job.Event{Kind: job.Begun, Program: index}); err != nil {
		return err
	}
	read, write, err := os.Pipe()
	if err != nil {
		return err
	}
	reported := make(chan error, 1)
	go func() { reported <- reportOutput(t, index, read) }()
	status := start(p, write)
	// Whatever else it has started ends with it, and the output too.
	killOthers()
	if err := errors.Join(<-reported, read.Close()); err != nil {
		return err
	}
	return t.report(job.Event{Kind: job.Ended, Program: index, Status: status})
}

// reportOutput reports what a program writes until the pipe has no writer any more.
func reportOutput(t *reporter, index int, from *os.File) error {
	buffer := make([]byte, 32<<10)
	for {
		n, readErr := from.Read(buffer)
		if n > 0 {
			if err := t.report(job.Event{Kind: job.Output, Program: index, Output: buffer[:n]}); err != nil {
				return err
			}
		}
		if readErr != nil {
			return nil //nolint:nilerr // the end
		}
	}
}

// start runs a program and returns its status. It closes its output.
func start(p job.Program, output *os.File) int {
	defer output.Close() //nolint:errcheck // a pipe
	input, err := os.Open(os.DevNull)
	if err != nil {
		_, _ = fmt.Fprintf(output, "guest: %v\n", err)
		return 127
	}
	defer input.Close() //nolint:errcheck // read only
	folder := p.Folder
	if folder == "" {
		folder = "/"
	}
	process, err := os.StartProcess(p.Path, append([]string{p.Path}, p.Args...), &os.ProcAttr{
		Dir:   folder,
		Env:   append([]string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root", "TERM=dumb", "PWD=" + folder}, p.Env...),
		Files: []*os.File{input, output, output},
		Sys:   &syscall.SysProcAttr{Setsid: true},
	})
	if err != nil {
		_, _ = fmt.Fprintf(output, "guest: start %s: %v\n", p.Path, err)
		return 127
	}
	return wait(process.Pid)
}

// wait waits for a process, and for all others that end meanwhile: orphans are children
// of the first process.
func wait(pid int) int {
	for {
		var status unix.WaitStatus
		ended, err := unix.Wait4(-1, &status, 0, nil)
		switch {
		case errors.Is(err, unix.EINTR):
		case err != nil:
			return 127
		case ended == pid && status.Signaled():
			return 128 + int(status.Signal())
		case ended == pid:
			return status.ExitStatus()
		}
	}
}

// killOthers ends all processes but this one, and waits for them: they are its children, or
// become so.
func killOthers() {
	// Threads of the kernel get the signal too, and do not care, so there is always a
	// process to signal.
	_ = unix.Kill(-1, unix.SIGKILL)
	for {
		if _, err := unix.Wait4(-1, nil, 0, nil); err != nil && !errors.Is(err, unix.EINTR) {
			return
		}
	}
}
