package kernel

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/lowmem"
	"github.com/docker/libnetwork/internal/util/plaintext"
)

// RunCommand implements Ports.
func (p ports) RunCommand(ctx context.Context, command, environment []string) error {
	output := new(lastLine)
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Env = append([]string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"}, environment...)
	cmd.Dir, cmd.Stderr = "/", output
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: unix.SIGKILL}
	cmd.WaitDelay = 100 * time.Millisecond // in case a child left the process group and holds the output pipe open
	lowmem.Unprotect(cmd)
	var outcome error
	// Keep the thread until the process has ended: Pdeathsig fires when the thread that started it exits.
	err := container(p).within("", "", func() error {
		if outcome = cmd.Start(); outcome == nil {
			killGroupAtExit(cmd.Process.Pid)
			outcome = cmd.Wait()
		}
		return nil
	})
	switch {
	case err != nil:
		return err
	case cmd.ProcessState != nil && cmd.ProcessState.Success():
		return nil
	case ctx.Err() != nil:
		outcome = context.Cause(ctx)
	}
	if line := output.String(); line != "" {
		return fmt.Errorf("%w: %s", outcome, line)
	}
	return outcome
}

// killGroupAtExit waits until the leader of a process group exits, and kills the rest of the group. It leaves the leader
// unreaped, so the group's ID cannot have passed to another process.
func killGroupAtExit(leader int) {
	var err error
	for err = unix.EINTR; errors.Is(err, unix.EINTR); {
		err = unix.Waitid(unix.P_PID, leader, new(unix.Siginfo), unix.WEXITED|unix.WNOWAIT, nil)
	}
	if err == nil {
		_ = unix.Kill(-leader, unix.SIGKILL) // it fails only if nothing is left that we may kill
	}
}

// lastLine keeps the end of what is written to it. A failing script gives its reason last.
type lastLine struct{ tail []byte }

// Write never fails.
func (l *lastLine) Write(p []byte) (int, error) {
	const kept = 4096
	l.tail = append(l.tail, p...)
	l.tail = l.tail[max(0, len(l.tail)-kept):]
	return len(p), nil
}

// String returns the beginning of the last line that is not blank, without control characters.
func (l *lastLine) String() string {
	text := strings.TrimSpace(string(l.tail))
	text = text[strings.LastIndexAny(text, "\r\n")+1:]
	return plaintext.Sanitize(text[:min(len(text), maxLine)])
}
