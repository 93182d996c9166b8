package fleet

import (
	"context"
	"net"
	"os"
	"regexp"
	"sync"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/internal/sshlogin"
)

const (
	// maxStartingLogins bounds the logins that begin together. The sshd of a jump host begins to refuse at ten.
	maxStartingLogins = 8
	// startTime is how long a login counts as beginning. A host that is down must not hold up the others.
	startTime = 2 * time.Second
	// notStarted stands for the exit code of an ssh that has not run.
	notStarted = -2
)

// needsPrompt matches the messages of an ssh that has failed because it was not allowed to ask.
var needsPrompt = regexp.MustCompile(`Permission denied|Host key verification failed`)

// agentLogin is an SSH login that runs an agent.
type agentLogin struct {
	*agent.Client
	conn net.Conn
}

// loginFailure is a login whose agent has not started.
type loginFailure struct {
	// exitCode is that of ssh, or notStarted.
	exitCode int
	cause    error
	stderr   string
}

// Logins coordinates the SSH logins of one command. A nil *Logins starts each login at once, and keeps none.
type Logins struct {
	starting chan struct{}
	// canPrompt is true if ssh has a terminal for its questions. prompting is held by the one login that may ask.
	canPrompt bool
	prompting sync.Mutex

	mu sync.Mutex
	// kept has the logins that a closed fleet has left for the next, by their destination.
	kept map[string]*agentLogin
}

// NewLogins returns the logins of a command, which the caller must close.
func NewLogins() *Logins {
	logins := &Logins{starting: make(chan struct{}, maxStartingLogins), kept: map[string]*agentLogin{}}
	if terminal, err := os.Open("/dev/tty"); err == nil {
		logins.canPrompt = terminal.Close() == nil
	}

	return logins
}

// open returns a kept login to a destination, or else a new one. If other logins run at the same time (hasSiblings), only one
// of them at a time asks for a passphrase, or about a host key.
func (l *Logins) open(ctx context.Context, destination sshlogin.Target, hasSiblings bool) (*agentLogin, *loginFailure) {
	if l == nil {
		return startAgent(ctx, destination, agentScript)
	}
	if login := l.take(destination); login != nil {
		return login, nil
	}

	l.starting <- struct{}{}
	release := sync.OnceFunc(func() { <-l.starting })
	defer release()
	defer time.AfterFunc(startTime, release).Stop()

	if l.canPrompt && hasSiblings {
		login, failure := startAgent(ctx, destination, agentScript, "-o", "BatchMode=yes")
		if failure == nil || failure.exitCode != exitSSH || !needsPrompt.MatchString(failure.stderr) {
			return login, failure
		}

		l.prompting.Lock()
		defer l.prompting.Unlock()
	}

	return startAgent(ctx, destination, agentScript)
}

// startAgent logs in, and waits for the agent that a script starts. The login outlives ctx, which only bounds the wait.
func startAgent(ctx context.Context, destination sshlogin.Target, script string, sshOptions ...string) (*agentLogin, *loginFailure) {
	tunnel, err := startTunnel(destination.Command(context.Background(), script, sshOptions...))
	if err != nil {
		return nil, &loginFailure{exitCode: notStarted, cause: err}
	}

	conn := tunnel.newConn(tunnel.pipes.Stdout)
	remote, err := agent.Connect(ctx, conn)
	if err != nil {
		_ = conn.Close() // it cannot fail, and waits for ssh to exit, which sets ProcessState
		printed := tunnel.stderr.String()

		return nil, &loginFailure{exitCode: tunnel.cmd.ProcessState.ExitCode(), cause: PreferPrintedError(err, printed), stderr: printed}
	}

	return &agentLogin{Client: remote, conn: conn}, nil
}

func (l *Logins) take(destination sshlogin.Target) *agentLogin {
	l.mu.Lock()
	defer l.mu.Unlock()

	login := l.kept[destination.String()]
	delete(l.kept, destination.String())

	return login
}

// keep stores a login for the next fleet, and reports whether it has.
func (l *Logins) keep(destination sshlogin.Target, login *agentLogin) bool {
	if l == nil {
		return false
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	if l.kept[destination.String()] != nil {
		return false
	}
	l.kept[destination.String()] = login

	return true
}

// Close ends the logins that no fleet has taken.
func (l *Logins) Close() {
	for _, login := range l.kept {
		_ = login.conn.Close() // it cannot fail
	}
}
