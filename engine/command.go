package engine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/enter"
)

// Cmd is an exec.Cmd whose program runs in the network of a container. It is used like that one; the four methods
// below start it.
type Cmd struct {
	*exec.Cmd
	at enter.Place
}

// Command returns a command that runs a program of the host in the container's network namespace, where it sees the
// container's own hosts and resolv.conf in /etc, and its host name. All else, such as files and processes, is the host's.
// Like that of exec.CommandContext the program is killed when ctx is done before it has ended. It needs root, and Linux.
func (c *Container) Command(ctx context.Context, name string, args ...string) *Cmd {
	sb := c.Sandbox()
	cmd := &Cmd{Cmd: exec.CommandContext(ctx, name, args...), at: enter.Place{
		Namespace: c.engine.Key(sb), Hostname: sb.Hostname, Files: make(map[string]string),
	}}
	for target, source := range map[string]string{"/etc/hosts": sb.HostsPath, "/etc/resolv.conf": sb.ResolvConfPath} {
		if source != "" {
			cmd.at.Files[target] = source
		}
	}
	if err := c.engine.needLinux("network namespaces"); err != nil {
		cmd.Err = cnm.Wrap(fmt.Sprintf("run %q in container %q", name, c.ID()), err)
	}
	if !sb.Namespace.Entered() && sb.Namespace.Kind != HostNamespace && cmd.Err == nil {
		cmd.Err = cnm.E(fmt.Sprintf("run %q in container %q", name, c.ID()), Forbidden, errors.New("it has no network namespace yet"))
	}
	return cmd
}

// Start starts the program, and does not wait for its end.
func (c *Cmd) Start() error { return enter.Start(c.at, c.Cmd) }

// Run starts the program, and waits for its end.
func (c *Cmd) Run() error {
	if err := c.Start(); err != nil {
		return err
	}
	return c.Wait()
}

// Output runs the program, and returns its standard output. If Stderr is nil, an *exec.ExitError has what it wrote there.
func (c *Cmd) Output() ([]byte, error) {
	if c.Stdout != nil {
		return nil, errTwice
	}
	var out, complaints bytes.Buffer
	c.Stdout = &out
	if c.Stderr == nil {
		c.Stderr = &complaints
	}
	err := c.Run()
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		exit.Stderr = complaints.Bytes()
	}
	return out.Bytes(), err
}

// CombinedOutput runs the program, and returns its standard output and its errors.
func (c *Cmd) CombinedOutput() ([]byte, error) {
	if c.Stdout != nil || c.Stderr != nil {
		return nil, errTwice
	}
	var out bytes.Buffer
	c.Stdout, c.Stderr = &out, &out
	err := c.Run()
	return out.Bytes(), err
}

var errTwice = cnm.E("run a command", Invalid, errors.New("its output is already redirected: leave Stdout and Stderr nil"))
