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

// The default, minimum and maximum of Options.Timeout, and the divisor that shortens it during an outage.
const (
	// DefaultTimeout is the default for Options.Timeout. It is longer than a leader election, so losing a leader causes
	// a delay rather than an error.
	DefaultTimeout = 10 * time.Second
	leastTimeout   = 10 * time.Millisecond
	maxTimeout     = 10 * time.Minute
	// silentPart is the number by which Options.Timeout is divided while the servers are known to be unresponsive.
	// Operations still wait a little, since the servers may just be slow.
	silentPart = 5
)

// Options configure the connection to a store. The zero value connects without TLS or login.
type Options struct {
	// TLS enables TLS if it is not nil.
	TLS *tls.Config
	// Username and Password are empty for a store without login.
	Username, Password string
	// Timeout is how long an operation waits for unresponsive servers before it returns Unavailable. Retries after
	// write conflicts are limited only by the context. Zero means DefaultTimeout. After one operation has timed out,
	// later ones wait only a fifth as long, until the servers answer again.
	Timeout time.Duration
	// Servers, if not nil, returns the current etcd servers as host:port. They replace the servers in the address with
	// which the store was opened. The function is called often, and must not block.
	Servers func() []string
	// Dial, if not nil, opens the connections to etcd, instead of dialling directly or through a web proxy.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Metadata, if not nil, returns gRPC metadata for each request to etcd. It must not block.
	Metadata func() map[string]string
	// Client is an optional name for this etcd client. Each commit writes a bookkeeping key, and the key's name
	// includes Client. This lets etcd's access control restrict each client to its own bookkeeping keys.
	Client string
	// Log receives messages when the servers stop or resume answering, and when an operation has repeated write
	// conflicts. Nil disables logging.
	Log *slog.Logger

	// silent points to a flag that is true while the servers do not answer. The Complete method allocates the flag.
	silent *atomic.Bool
}

// Metadata adapts a function like Options.Metadata to gRPC's credentials.PerRPCCredentials interface.
type Metadata func() map[string]string

// GetRequestMetadata returns the metadata for one request.
func (m Metadata) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return m(), nil
}

// RequireTransportSecurity returns false, because the metadata is not secret.
func (Metadata) RequireTransportSecurity() bool { return false }

// Complete checks the options and fills in the defaults.
func (o Options) Complete() (Options, error) {
	if o.Timeout == 0 {
		o.Timeout = DefaultTimeout
	}
	if o.Timeout < leastTimeout || o.Timeout > maxTimeout {
		return o, cnm.E("", cnm.Invalid, fmt.Errorf("time-out %s: is not from %s to %s", o.Timeout, leastTimeout, maxTimeout))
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

// Silent reports whether the servers are unresponsive: an operation has timed out, and none has succeeded since.
func (o Options) Silent() bool { return o.silent.Load() }

// patience returns the timeout for the next operation.
func (o Options) patience() time.Duration {
	if o.silent.Load() {
		return o.Timeout / silentPart
	}
	return o.Timeout
}

// AttemptTimeout returns the timeout for a single request, which is a fraction of Timeout.
func (o Options) AttemptTimeout() time.Duration { return o.Timeout / attempts }
