package agent

import (
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/internal/kernel/process"
)

// RootFlag is the first argument with which this program must call ServeRoot. The second is ServeRoot's argument.
const RootFlag = "--root-agent"

const (
	// sudoTime is how long sudo may take to start a program. It may wait for DNS or for a directory service.
	sudoTime = time.Minute
	// rootExitTime is how long the root agent gets to remove its staged files.
	rootExitTime = 5 * time.Second
)

// ServeRoot runs the root agent on the standard streams. Its client is the login's agent, which has started it with
// sudo. loginState is that login's state directory, where root also looks for the checksums of earlier deployments.
func ServeRoot(ctx context.Context, loginState string) error {
	// Survive SIGPIPE, to remove the staged files even if the login's agent was killed.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)

	store := mounted.NewStore()
	store.Former = append([]string{loginState}, store.Former...)

	const noDaemonSocket = "" // the login's agent names the socket in each request
	return serve(ctx, &Local{store: store}, os.Stdin, os.Stdout, noDaemonSocket)
}

// sudoCommand returns the command that starts a root agent, or nil if this program runs as root.
func sudoCommand(loginState string) []string {
	program, err := os.Executable()
	if err != nil || os.Geteuid() <= 0 { // it is -1 on Windows
		return nil
	}
	return []string{"sudo", "-n", program, RootFlag, loginState}
}

// rootAgent is a second agent on the same host that runs as root. It starts when a request first needs it, so a
// command such as "logs" does not call sudo.
type rootAgent struct {
	mu sync.Mutex
	// command is nil if the agent is not needed, or once it has been tried.
	command []string
	// client and conn are nil unless the agent has started.
	client *Client
	conn   net.Conn
}

// rootClient returns the client of the root agent, which the first call starts. A method that touches files or private
// state passes its request to it. The result is nil if the method must do the work itself, because this program is root
// or the login has no passwordless sudo.
func (l *Local) rootClient() *Client {
	root := &l.root
	root.mu.Lock()
	defer root.mu.Unlock()

	if root.command != nil {
		_ = root.start() // the login may have all the rights that it needs; if not, the plan says what it lacks
		root.command = nil
	}
	return root.client
}

// rootClientForFiles is rootClient for a request about the project's files. It also returns nil once Scan has found
// that root has fewer rights to them than the login, as on NFS with root_squash.
func (l *Local) rootClientForFiles() *Client {
	if l.rootIsSquashed.Load() {
		return nil
	}

	return l.rootClient()
}

// start runs the root agent with sudo, and connects to its standard streams. The caller must hold r.mu.
func (r *rootAgent) start() error {
	cmd := exec.Command(r.command[0], r.command[1:]...)
	detach(cmd)
	pipes, err := process.StartPiped(cmd)
	if err != nil {
		return err
	}

	// Closing conn closes the root agent's input, which makes it exit, and then calls this function.
	conn := NewStream(pipes.Stdout, pipes.Stdin, func() {
		awaitExit(cmd)
		_ = pipes.Stdout.Close() // read only
	})
	ctx, cancel := context.WithTimeout(context.Background(), sudoTime)
	defer cancel()
	client, err := Connect(ctx, conn)
	if err != nil {
		return errors.Join(err, conn.Close())
	}

	r.client = client
	r.conn = conn
	return nil
}

// awaitExit waits for a command to exit. It gives up after rootExitTime, because a login cannot kill a process of root.
func awaitExit(cmd *exec.Cmd) {
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		_ = cmd.Wait() // each request has had its own result
	}()

	select {
	case <-exited:
	case <-time.After(rootExitTime):
	}
}

// discardStaged has the root agent, if it runs, remove the files that have not been installed. An agent does that
// whenever it is asked to unlock.
func (r *rootAgent) discardStaged(ctx context.Context) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.client != nil {
		_ = r.client.Lock(ctx, noProject) // the next Stage tries again
	}
}

func (r *rootAgent) close() {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.command = nil // so that no later request starts it
	if r.conn != nil {
		_ = r.conn.Close() // it cannot fail
	}
}
