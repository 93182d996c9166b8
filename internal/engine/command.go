package engine

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/enter"
	"github.com/docker/libnetwork/internal/kernel/rootless"
)

// Cmd is an exec.Cmd that runs in a container's network namespace. Use it like an exec.Cmd, and start it with its own
// Start, Run, Output or CombinedOutput.
type Cmd struct {
	*exec.Cmd
	at enter.Place
	// refusal says why the container cannot run commands. Unlike Err, a caller cannot clear it.
	refusal error
}

// Command returns a command that runs a host executable in the container's network namespace, with the container's
// /etc/hosts, /etc/resolv.conf and /sys/class/net, and with the name of [WithHostname] if there is one. It shares everything
// else, such as files and processes, with the host. As with exec.CommandContext, the process is killed if ctx is done
// first. It requires Linux.
//
// The process runs as root with the caller's capabilities, so it could leave its namespace and its policies. For a program
// that you do not trust, set SysProcAttr.Credential. With SysProcAttr.Chroot, the container's two files cover those of the
// new root directory, which must have them, even if empty.
//
// In a rootless program the process gets a user namespace of its own instead, and does not see the engine's directories.
func (c *Container) Command(ctx context.Context, name string, args ...string) *Cmd {
	sb := c.Sandbox()
	cmd := &Cmd{Cmd: exec.CommandContext(ctx, name, args...), at: enter.Place{
		Namespace: c.engine.Key(sb), Hostname: sb.Hostname, Files: make(map[string]string),
	}}
	if config := &c.engine.Config; config.rootlessProgram {
		cmd.at.Confined = true
		cmd.at.Hidden = append(rootless.RuntimeDirs(), config.ExecRoot, config.StorePath, config.DataDir)
	}
	for target, source := range map[string]string{"/etc/hosts": sb.HostsPath, "/etc/resolv.conf": sb.ResolvConfPath} {
		if source != "" {
			cmd.at.Files[target] = source
		}
	}

	err := c.engine.needLinux("network namespaces")
	if err == nil && !sb.Namespace.Entered() && sb.Namespace.Kind != HostNamespace {
		err = cnm.E("", Forbidden, errors.New("it has no network namespace yet"))
	}
	cmd.refusal = cnm.Wrap(fmt.Sprintf("run %q in container %q", name, c.ID()), err)
	cmd.Err = cmp.Or(cmd.refusal, cmd.Err, errOutside)
	return cmd
}

// errOutside is the embedded command's Err, except while Cmd.Start runs. It makes the embedded command's own methods fail,
// which would start the process on the host's network.
var errOutside = cnm.E("run a command", Invalid, errors.New("the embedded exec.Cmd would run outside the container; "+
	"call Start, Run or Output of the engine.Cmd"))

// Start starts the command and does not wait for it to exit.
func (c *Cmd) Start() (err error) {
	if c.refusal != nil {
		return c.refusal
	}
	if c.Err != nil && c.Err != errOutside { //nolint:errorlint // errors.Is would match any error of its kind
		return c.Err
	}

	c.Err = nil
	if err = enter.Start(c.at, c.Cmd); err != nil {
		c.Err = errOutside
	}
	return err
}

// Run starts the command and waits for it to exit.
func (c *Cmd) Run() error {
	if err := c.Start(); err != nil {
		return err
	}
	return c.Wait()
}

// Output runs the command and returns its standard output. If Stderr is nil, a returned *exec.ExitError holds the
// standard error output.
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

// CombinedOutput runs the command and returns its combined standard output and standard error.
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
