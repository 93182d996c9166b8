package addhosts

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/docker/libnetwork/cmd/internal/sshlogin"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// asRoot is the only command line that a host sees. It reads a script from the first line of its input, and runs it as
// root, so no token reaches the process list or sudo's log. The script gets the login's name and SSH's addresses as
// arguments, because sudo clears the environment. A line that was cut off is not run: "ufw allow from A to any port 2386"
// would lose its port.
const asRoot = `[ "$(id -u)" = 0 ] || set -- sudo -n; ` +
	`exec "$@" sh -c 'PATH=$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin; ` +
	`read -r s && eval "$(echo "$s" | base64 -d)"' ` +
	`sh "$(id -un)" "${SSH_CONNECTION:-}"`

// startMarker precedes a script's output, which a login's startup files may add to.
const startMarker = "dnet-cluster-add:begin\n"

// prelude starts each script. A script outlives an interrupted command, so the lock makes the next run wait for it.
const prelude = `set -eu
echo ` + startMarker + `export LC_ALL=C
unset DNET_HOST DOCKER_HOST DOCKER_CONTEXT
exec 9>/run/dnet-cluster-add.lock
flock -w 600 9 || { echo 'another "dnet cluster add" or "upgrade" is still at work there' >&2; exit 1; }
`

// Shell runs scripts as root on hosts.
type Shell interface {
	// Run runs a script with the host's sh. The zero target is this machine, and input may be nil.
	Run(ctx context.Context, on sshlogin.Target, script string, input io.Reader) (stdout, stderr string, err error)
	// Resolve returns the addresses to which a login connects. It returns none if the login goes through a proxy.
	Resolve(ctx context.Context, on sshlogin.Target) []netip.AddrPort
}

// SSH is the Shell of real hosts. It keeps one connection to each, because firewalls often limit their rate.
type SSH struct {
	directory string
	mu        sync.Mutex
	sockets   map[sshlogin.Target]string
}

// NewSSH returns a Shell that the caller must close.
func NewSSH() (*SSH, error) {
	directory, err := os.MkdirTemp("/tmp", "dnet-add") // not $TMPDIR, since the path of a socket must be short
	return &SSH{directory: directory, sockets: make(map[sshlogin.Target]string)}, err
}

// Close ends the connections.
func (s *SSH) Close() {
	for target, socket := range s.sockets {
		arguments := append([]string{"-S", socket, "-O", "exit"}, target.Words()...)
		_ = exec.Command("ssh", arguments...).Run() // it may never have connected
	}
	_ = os.RemoveAll(s.directory) // nothing of value is left in it
}

// buildCommand returns the command that runs asRoot on a host: through sh for the zero target, which is this machine,
// and otherwise through ssh. All commands for one host share a connection, by its control socket.
func (s *SSH) buildCommand(ctx context.Context, target sshlogin.Target) *exec.Cmd {
	if target == (sshlogin.Target{}) {
		cmd := exec.CommandContext(ctx, "sh", "-c", asRoot)
		if self, err := os.Executable(); err == nil { // the scripts call dnet, which may not be in $PATH
			cmd.Env = append(os.Environ(), "PATH="+os.Getenv("PATH")+":"+filepath.Dir(self))
		}
		return cmd
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sockets[target] == "" {
		s.sockets[target] = filepath.Join(s.directory, strconv.Itoa(len(s.sockets)))
	}
	return target.Command(ctx, asRoot, "-o", "BatchMode=yes", "-o", "StrictHostKeyChecking=yes",
		"-o", "ControlMaster=auto", "-o", "ControlPersist=60", "-S", s.sockets[target])
}

// Run implements Shell. It sends the script in base64 as the first line of the standard input, where asRoot reads it.
func (s *SSH) Run(ctx context.Context, on sshlogin.Target, script string, input io.Reader) (stdout, stderr string, err error) {
	var out, errOut bytes.Buffer
	cmd := s.buildCommand(ctx, on)
	cmd.Stdin = strings.NewReader(base64.StdEncoding.EncodeToString([]byte(script)) + "\n")
	if input != nil {
		cmd.Stdin = io.MultiReader(cmd.Stdin, input)
	}
	cmd.Stdout = &out
	cmd.Stderr = &errOut
	cmd.WaitDelay = 2 * time.Second

	if err = cmd.Run(); errors.Is(err, exec.ErrWaitDelay) { // an old ssh's shared connection keeps the pipes open
		err = nil
	}
	return out.String(), errOut.String(), err
}

// Resolve implements Shell. It asks ssh, whose configuration may give the host another name or port.
func (*SSH) Resolve(ctx context.Context, target sshlogin.Target) []netip.AddrPort {
	out, err := exec.CommandContext(ctx, "ssh", append([]string{"-G"}, target.Words()...)...).Output()
	if err != nil {
		return nil
	}

	config := make(map[string]string)
	for line := range strings.Lines(string(out)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		config[key] = value
	}
	port, err := strconv.ParseUint(config["port"], 10, 16)
	if err != nil || config["proxyjump"] != "" || config["proxycommand"] != "" {
		return nil
	}

	addresses, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", config["hostname"]) // without any, the plan asks for one
	var endpoints []netip.AddrPort
	for _, address := range addresses {
		endpoints = append(endpoints, netip.AddrPortFrom(address.Unmap(), uint16(port)))
	}
	return endpoints
}

// RunScript runs a script as root on a host, while no "dnet cluster add" is at work there.
func RunScript(ctx context.Context, shell Shell, on sshlogin.Target, script string) (stdout, stderr string, err error) {
	return runScript(ctx, shell, on, script, nil)
}

// runScript runs a script as root on a host, and returns its output without any login banner. On failure, the error has
// the last lines of stderr, with advice if the script could not even start.
func runScript(ctx context.Context, shell Shell, on sshlogin.Target, script string, input io.Reader) (stdout, stderr string, err error) {
	stdout, stderr, err = shell.Run(ctx, on, prelude+script, input)
	_, stdout, started := strings.Cut(stdout, startMarker)
	if err == nil && started {
		return stdout, stderr, nil
	}

	if err == nil { // the login succeeded without printing startMarker
		err = errors.New("the login runs no commands")
	}
	message := cmp.Or(lastLines(stderr), err.Error())
	if !started {
		message = explainLoginFailure(on, stderr, message)
	}
	return "", stderr, errors.New(message)
}

// explainLoginFailure adds advice to the message of a script that could not start.
func explainLoginFailure(target sshlogin.Target, stderr, message string) string {
	login := "ssh"
	for _, word := range target.Words() {
		login += " " + shellcmd.Word(word)
	}

	switch {
	case strings.Contains(stderr, "Host key verification failed"):
		return "its host key is unknown or has changed; compare its fingerprint in: " + login
	case strings.Contains(stderr, "sudo"):
		return message + "; log in as root, or as a user with passwordless sudo"
	case target != (sshlogin.Target{}): // the zero target is this machine, which needs no SSH
		return message + "; set up passwordless SSH, and test it with: " + login
	}
	return message
}

// lastLines returns the end of a program's complaints on one line.
func lastLines(text string) string {
	const most = 6
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(strings.Fields(strings.Join(lines[max(0, len(lines)-most):], " ")), " ")
}
