// Package remote has the types that the deprecated etcd, Consul and ZooKeeper packages share.
package remote

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/remotestore"
)

// Options configures the connection to a remote store. It has the fields that engine.StoreOptions had in the first
// release. It is not an alias of that type, because Options values must stay comparable with ==.
type Options struct {
	// TLS configures TLS for the connection. Nil disables TLS.
	TLS                *tls.Config
	Username, Password string
	// Timeout bounds how long an operation waits for the servers. Zero means 10 seconds.
	Timeout time.Duration
	// Log is the store's logger. It may be nil.
	Log *slog.Logger
}

func (o Options) convert() remotestore.Options {
	return remotestore.Options{TLS: o.TLS, Username: o.Username, Password: o.Password, Timeout: o.Timeout, Log: o.Log}
}

// Complete checks the options and fills in the defaults.
func (o Options) Complete() (Options, error) {
	complete, err := o.convert().Complete()
	o.TLS, o.Timeout, o.Log = complete.TLS, complete.Timeout, complete.Log
	return o, err
}

// CheckLogin refuses a password without a user name.
func (o Options) CheckLogin() error { return o.convert().CheckLogin() }

// Share returns the timeout for a single attempt of an operation, which is a fraction of Timeout.
func (o Options) Share() time.Duration { return o.convert().AttemptTimeout() }

// Ask calls request, and retries it while it returns an Unavailable error, until Timeout has passed.
func (o Options) Ask(ctx context.Context, store string, request func(context.Context) error) error {
	complete, err := o.convert().Complete()
	if err != nil {
		return err
	}
	return complete.Ask(ctx, store, request)
}

// Race calls attempt, and retries it while it returns a Conflict error, until ctx is done.
func (o Options) Race(ctx context.Context, store string, attempt func(context.Context) error) error {
	complete, err := o.convert().Complete()
	if err != nil {
		return err
	}
	return complete.Race(ctx, store, func(ctx context.Context) error {
		err := attempt(ctx)
		if errors.Is(err, cnm.Conflict) {
			return remotestore.ErrLost // complete.Race retries only on ErrLost, an internal error that our callers cannot import
		}
		return err
	})
}

type watchable interface {
	cnm.Store
	cnm.Watcher
}

// Store wraps a remote store, and exposes only the methods of cnm.Store and cnm.Watcher.
type Store struct{ watchable }

// Open opens a store by calling the given open function, and wraps the result in a Store.
func Open[S watchable](open func(string, remotestore.Options) (S, error), address string, options Options) (*Store, error) {
	store, err := open(address, options.convert())
	if err != nil {
		return nil, err
	}
	return &Store{store}, nil
}
