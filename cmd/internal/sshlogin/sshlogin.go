// Package sshlogin parses SSH destinations such as user@host:port, and runs commands there. It uses the user's own ssh
// program and configuration.
package sshlogin

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// word matches a user or a host name. A match cannot be mistaken for a flag, and has no shell metacharacters.
var word = regexp.MustCompile(`^\w[\w.+-]*$`)

// Target is a destination of ssh.
type Target struct {
	// User and Port are empty if the configuration of ssh chooses them. An IPv6 address in Host has no brackets.
	User, Host, Port string
}

// Parse parses [ssh://][USER@]HOST[:PORT]. HOST may be an IPv6 address, which needs brackets only before a port.
// Its errors do not repeat the text, which might contain a password.
func Parse(text string) (Target, error) {
	var t Target
	t.Host = strings.TrimPrefix(text, "ssh://")
	if user, host, found := strings.Cut(t.Host, "@"); found {
		if !word.MatchString(user) {
			return Target{}, errors.New("a user's name has only letters, digits and . _ + -, and no password follows it")
		}
		t.User, t.Host = user, host
	}
	if host, port, err := net.SplitHostPort(t.Host); err == nil {
		if number, err := strconv.ParseUint(port, 10, 16); err != nil || number == 0 {
			return Target{}, errors.New("a port is a number from 1 to 65535")
		}
		t.Host, t.Port = host, port
	} else if strings.HasPrefix(t.Host, "[") && strings.HasSuffix(t.Host, "]") {
		t.Host = t.Host[1 : len(t.Host)-1]
	}
	if address, err := netip.ParseAddr(t.Host); (err != nil || address.Zone() != "") && !word.MatchString(t.Host) {
		return Target{}, errors.New("a host is an IP address, or a name with only letters, digits and . _ + - that begins with a letter or digit")
	}
	return t, nil
}

// destination returns [USER@]HOST.
func (t Target) destination() string { return strings.TrimPrefix(t.User+"@"+t.Host, "@") }

// String returns the target in a form that Parse reads.
func (t Target) String() string {
	if t.Port != "" {
		t.Host = net.JoinHostPort(t.Host, t.Port)
	}
	return t.destination()
}

// Address returns the value of --host with which dnet reaches the target's daemon.
func (t Target) Address() string { return "ssh://" + t.String() }

// Words returns the arguments with which ssh reaches the target.
func (t Target) Words() []string {
	if t.Port != "" {
		return []string{"-p", t.Port, t.destination()}
	}
	return []string{t.destination()}
}

// Command returns an ssh command that runs a script with sh on the target. The options are extra arguments for ssh. Keep the
// script constant and on one line, and pass data on standard input, because it passes through the user's login shell, whose
// quoting rules we do not know.
func (t Target) Command(ctx context.Context, script string, options ...string) *exec.Cmd {
	// ssh refuses a command if its configuration has a RemoteCommand too, as for starting tmux at each login.
	always := []string{"-T", "-o", "RemoteCommand=none", "-o", "ConnectTimeout=10", "-o", "ServerAliveInterval=10"}
	cmd := exec.CommandContext(ctx, "ssh", slices.Concat(options, always, t.Words(), []string{"sh -c " + shellcmd.Word(script)})...)
	cmd.WaitDelay = 100 * time.Millisecond // the master of a shared connection keeps the pipes open
	return cmd
}

// TryUnattended logs in as a cron job would: without a terminal, and without the caller's SSH agent. Its error is the last
// line that ssh has printed.
func (t Target) TryUnattended(ctx context.Context) error {
	const limit = 30 * time.Second

	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	cmd := t.Command(ctx, "true", "-o", "BatchMode=yes")
	cmd.Env = append(os.Environ(), "SSH_AUTH_SOCK=")
	out, err := cmd.CombinedOutput()
	if err == nil || errors.Is(err, exec.ErrWaitDelay) {
		return nil
	}

	text := strings.TrimSpace(string(out))
	if lastLine := text[strings.LastIndexByte(text, '\n')+1:]; lastLine != "" {
		return errors.New(strings.TrimSuffix(lastLine, "."))
	}
	return err
}

// IsHere reports whether a name or an address is this machine's.
func IsHere(name string) bool {
	own, _ := os.Hostname() // without one, SSH reaches this host too
	short, _, _ := strings.Cut(own, ".")
	if name == "localhost" || strings.EqualFold(name, own) || strings.EqualFold(name, short) {
		return true
	}
	if address, err := netip.ParseAddr(name); err == nil {
		name = address.String()
	}
	addresses, _ := net.InterfaceAddrs()
	return slices.ContainsFunc(addresses, func(a net.Addr) bool { return strings.HasPrefix(a.String(), name+"/") })
}
