package command

import (
	"cmp"
	"context"
	"errors"
	"net"
	"strings"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/internal/sshlogin"
	"github.com/docker/libnetwork/internal/cnm"
)

// SSH reaches the daemon for --host ssh://HOST. An implementation may exec another program, and then returns only on
// failure.
type SSH interface {
	// LogIn opens one SSH connection, which the caller must close.
	LogIn(context.Context, sshlogin.Target) (Tunnel, error)
}

// Tunnel is an SSH connection that carries any number of connections to a host's daemon.
type Tunnel struct {
	Dial  func(context.Context) (net.Conn, error)
	Close func()
}

// daemonAddress returns the value of --host, or else of $DNET_HOST, which may be empty.
func (a *app) daemonAddress() string { return cmp.Or(a.host, a.Getenv("DNET_HOST")) }

// usesSSH reports whether the daemon's address begins with ssh://.
func (a *app) usesSSH() bool { return strings.HasPrefix(a.daemonAddress(), "ssh://") }

// parseSSHHost returns the login in an ssh:// address, and the zero Target for any other address.
func (a *app) parseSSHHost() (sshlogin.Target, error) {
	if !a.usesSSH() {
		return sshlogin.Target{}, nil
	}

	// The errors do not repeat the address, which might contain a password.
	const subject = "daemon's ssh:// address"
	if a.tlsCA != "" || a.tlsCert != "" || a.tlsKey != "" || a.tokenFile != "" {
		return sshlogin.Target{}, cnm.E(subject, cnm.Invalid, errors.New("SSH needs no TLS options and no token; omit them"))
	}

	login, err := sshlogin.Parse(strings.TrimSuffix(a.daemonAddress(), "/"))
	if err != nil {
		return sshlogin.Target{}, advise(cnm.E(subject, cnm.Invalid, err), "the form is ssh://[USER@]HOST[:PORT]")
	}

	return login, nil
}

// connectOverSSH logs in to the host of an ssh:// address, and returns a client for its daemon. The connection lasts
// until the command ends.
func (a *app) connectOverSSH(ctx context.Context, options []client.Option) (*client.Client, error) {
	login, err := a.parseSSHHost()
	if err != nil {
		return nil, err
	}

	tunnel, err := a.SSH.LogIn(ctx, login)
	if err != nil {
		return nil, err
	}
	a.tunnels = append(a.tunnels, tunnel)

	return client.NewWithDialer("ssh://"+login.String(), tunnel.Dial, options...)
}

// refuseSSH returns an error for an ssh:// address. It guards the commands that change the machine on which they run,
// which is not the machine that the user has named.
func (a *app) refuseSSH() error {
	if !a.usesSSH() {
		return nil
	}

	return cnm.E("", cnm.Invalid, errors.New("this command changes the machine that it runs on, not the ssh:// host; "+
		"log in there, and run it without --host and $DNET_HOST"))
}
