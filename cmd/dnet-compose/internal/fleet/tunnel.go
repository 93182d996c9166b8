package fleet

import (
	"bytes"
	"io"
	"net"
	"os/exec"
	"sync"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/internal/kernel/process"
)

// tunnel is a program, such as ssh, whose standard streams are a connection.
type tunnel struct {
	cmd   *exec.Cmd
	pipes process.Pipes
	// stderr may be read once wait has returned.
	stderr   lastOutput
	wait     func() error
	answered bool
}

// startTunnel starts cmd's command line so that it survives Ctrl-C and hangups, because dnet compose needs its
// connections to finish the current step. A separate session would do that, but ssh could then not ask for a
// passphrase. So a wrapping shell ignores the signals. They are also blocked, because ssh installs its own handlers
// when it uses a ControlMaster.
func startTunnel(cmd *exec.Cmd) (*tunnel, error) {
	if cmd.Err != nil {
		return nil, cmd.Err
	}

	ignoring := []string{"-c", `trap "" HUP INT TERM; exec "$@"`, "sh"}
	t := &tunnel{cmd: exec.Command("sh", append(ignoring, cmd.Args...)...)}
	t.cmd.Stderr = &t.stderr
	t.cmd.WaitDelay = 100 * time.Millisecond // the master of a shared SSH connection keeps the pipe
	t.wait = sync.OnceValue(func() error {
		killTimer := time.AfterFunc(exitTime, func() { _ = t.cmd.Process.Kill() })
		defer killTimer.Stop()

		return t.cmd.Wait()
	})

	err := process.WithBlockedSignals(func() (err error) {
		t.pipes, err = process.StartPiped(t.cmd)
		return err
	})

	return t, err
}

// newConn returns a connection that writes to the program, and reads from input, which is the program's output or a
// wrapper of it. Closing the connection waits for the program to exit.
func (t *tunnel) newConn(input io.Reader) net.Conn {
	return agent.NewStream(input, t.pipes.Stdin, func() { _ = t.wait() })
}

// Read reads the program's output. If that ends before any HTTP response was seen, the connection has never worked, so
// the error is replaced with the program's own message.
func (t *tunnel) Read(text []byte) (int, error) {
	n, err := t.pipes.Stdout.Read(text)
	t.answered = t.answered || bytes.Contains(text[:n], []byte("HTTP/"))

	if err != nil && !t.answered {
		_ = t.wait() // its message says more than its status
		err = PreferPrintedError(err, t.stderr.String())
	}

	return n, err
}

// lastOutput keeps the end of what a program prints, so that a host cannot fill this machine's memory.
type lastOutput struct{ text []byte }

// Write implements io.Writer.
func (o *lastOutput) Write(text []byte) (int, error) {
	const maxSize = 16 << 10

	o.text = append(o.text, text...)
	o.text = o.text[max(0, len(o.text)-maxSize):]

	return len(text), nil
}

// String implements fmt.Stringer.
func (o *lastOutput) String() string { return string(o.text) }
