package remotestore

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// Limits of Options.Timeout.
const (
	// DefaultTimeout is what zero means: longer than a cluster takes to choose a new
	// leader, so that losing one shows as a delay and not as an error.
	DefaultTimeout = 10 * time.Second
	leastTimeout   = 10 * time.Millisecond
	longestTimeout = 10 * time.Minute
	// silentPart is which part of the time-out is left for servers that are known to be silent: they may be slow, too.
	silentPart = 5
)

// Options say how to talk to a store. The zero value is a plain connection without login.
type Options struct {
	// TLS nil means a connection without TLS.
	TLS *tls.Config
	// Username and Password are empty for a store without login.
	Username, Password string
	// Timeout bounds how long an operation waits for servers that do not answer, before
	// it is Unavailable. Operations that lose against others are not bounded by it but
	// by their context. Zero means DefaultTimeout. Once an operation has waited in vain, later ones wait for a fifth
	// of that, until the servers answer again.
	Timeout time.Duration
	// Servers returns where the servers of etcd are at the moment, as host:port; nil means that they stay where the
	// address says. It is called often, and must not wait.
	Servers func() []string
	// Dial opens the connections to etcd, in place of a direct one or one through a web proxy; nil is the usual way.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Client starts the names of the keys that etcd commits write besides their entries, so that servers can grant each
	// client its own. It may be empty.
	Client string
	// Log gets a message when servers stop to answer, answer again, and when an
	// operation keeps losing against others; nil means no log.
	Log *slog.Logger

	// silent is set while servers do not answer; Complete makes it.
	silent *atomic.Bool
}

// Complete checks the options and fills in the defaults.
func (o Options) Complete() (Options, error) {
	if o.Timeout == 0 {
		o.Timeout = DefaultTimeout
	}
	if o.Timeout < leastTimeout || o.Timeout > longestTimeout {
		return o, cnm.E("", cnm.Invalid, fmt.Errorf("time-out %s: is not from %s to %s", o.Timeout, leastTimeout, longestTimeout))
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	o.TLS, o.silent = o.TLS.Clone(), new(atomic.Bool)
	return o, nil
}

// CheckLogin refuses a password without a user name.
func (o Options) CheckLogin() error {
	if o.Password != "" && o.Username == "" {
		return cnm.E("", cnm.Invalid, errors.New("password: comes without a user name; give both, or none"))
	}
	return nil
}

// Silent reports whether the last operation has waited for the servers in vain.
func (o Options) Silent() bool { return o.silent.Load() }

// patience is how long the next operation waits.
func (o Options) patience() time.Duration {
	if o.silent.Load() {
		return o.Timeout / silentPart
	}
	return o.Timeout
}

// AttemptTimeout is the part of Timeout that one request may take.
func (o Options) AttemptTimeout() time.Duration { return o.Timeout / attempts }
