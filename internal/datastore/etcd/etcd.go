// Package etcd implements cnm.Store on etcd 3.4 or later.
//
// An Update is one etcd transaction, which commits only if nothing that it read has changed. The commit checks the
// revision of each key that was read, and of all keys under each prefix that was listed. The check of a prefix cannot
// detect deleted keys. Every deletion therefore also writes a store-wide marker key, and a commit that listed a prefix
// checks that key too. Other programs do not write the marker, so a commit notices their writes under a listed prefix,
// but not their deletions.
//
// Each commit also writes its ID to a key owned by its process. If the response is lost, the store reads that key to
// learn whether the commit was applied.
package etcd

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"path"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/remotestore"
)

// DefaultPort is etcd's default client port.
const DefaultPort = 2379

// Timeouts and intervals for the connection to etcd.
const (
	// keepAlive is the interval between gRPC keepalive pings on an idle connection. etcd servers refuse pings that are
	// less than five seconds apart.
	keepAlive        = 6 * time.Second
	keepAliveTimeout = 2 * time.Second
	connectTimeout   = 2 * time.Second
	maxBackoff       = time.Second
)

// window is the size of HTTP/2's flow control windows, in bytes. Without a fixed size, gRPC follows each answer with a
// ping that measures the path.
const window = 1 << 20

// Options configure the connection to the servers.
type Options = remotestore.Options

// Store is a cnm.Store and cnm.Watcher backed by etcd. It is safe for concurrent use.
type Store struct {
	name    string // used in error messages
	address remotestore.Address
	options Options
	gate    remotestore.Gate
	// process is a unique ID for this Store instance. Each commit writes a bookkeeping key to etcd (see slot), and the
	// key's name includes this ID.
	process string

	// connecting is a lock that is held while a member is chosen.
	connecting chan struct{}
	// idleCheck is the constant of that name, except in tests. checking starts checkWhileIdle with the first watch.
	idleCheck time.Duration
	checking  sync.Once
	// background has the goroutines that Close waits for.
	background sync.WaitGroup
	// committing is a semaphore that limits the number of concurrent commits. It also bounds the number of commit ID
	// keys in etcd (see slot), because each running commit needs its own key.
	committing chan struct{}
	cache      cache

	mu sync.Mutex // guards what follows
	// clients has the client of the member in use, and those of others while no member answers. Its keys are URLs.
	clients map[string]*clientv3.Client
	// member is the URL of the member in use. doubted is true from a failed request until a member has answered.
	member  string
	doubted bool
	// failed is when a request last found its member unavailable.
	failed time.Time
	// served is when the current member last answered a read. A read needs quorum, so it proves as much as the idle check
	// does.
	served time.Time
	// answered is true once any member has been chosen for its answer.
	answered bool
	free     []*slot
	slots    int
}

// Open returns a store. The address is host:port/prefix, and may list several comma-separated servers. The key prefix
// defaults to "libnetwork". A malformed address or option is an Invalid error. Open does not connect; operations return
// Unavailable while no server answers.
func Open(address string, options Options) (*Store, error) {
	const op = "open etcd store"
	parsed, err := remotestore.ParseAddress(address, DefaultPort)
	if err != nil {
		return nil, cnm.Wrap(op, err)
	}
	if options, err = options.Complete(); err == nil {
		err = options.CheckLogin()
	}
	if err != nil {
		return nil, cnm.Wrap(op, err)
	}
	id := make([]byte, 8)
	if _, err := rand.Read(id); err != nil {
		return nil, cnm.E(op, cnm.Internal, err)
	}
	return &Store{
		name: fmt.Sprintf("etcd store %q", parsed), address: parsed, options: options,
		process: path.Join(options.Client, hex.EncodeToString(id)), connecting: make(chan struct{}, 1), committing: make(chan struct{}, maxCommits),
		clients: make(map[string]*clientv3.Client), idleCheck: idleCheck,
	}, nil
}

// endpoints returns the servers' URLs for the etcd client.
func (s *Store) endpoints() []string {
	scheme, servers := "http://", s.address.Servers
	if s.options.TLS != nil {
		scheme = "https://"
	}
	if s.options.Servers != nil {
		servers = s.options.Servers()
	}
	out := make([]string, len(servers))
	for i, server := range servers {
		out[i] = scheme + server
	}
	return out
}

func (s *Store) newClient(endpoint string) (*clientv3.Client, error) {
	waits := backoff.DefaultConfig
	waits.BaseDelay, waits.MaxDelay = 50*time.Millisecond, maxBackoff
	dial := []grpc.DialOption{grpc.WithConnectParams(grpc.ConnectParams{
		Backoff: waits, MinConnectTimeout: min(s.options.Timeout, connectTimeout),
	}), grpc.WithChainUnaryInterceptor(failFast), grpc.WithStaticStreamWindowSize(window), grpc.WithStaticConnWindowSize(window)}
	if s.options.Servers != nil { // the built-in etcd's members are never behind a web proxy
		dial = append(dial, grpc.WithNoProxy())
	}
	if s.options.Dial != nil {
		dial = append(dial, grpc.WithContextDialer(s.options.Dial))
	}
	if s.options.Metadata != nil {
		dial = append(dial, grpc.WithPerRPCCredentials(remotestore.Metadata(s.options.Metadata)))
	}
	return clientv3.New(clientv3.Config{
		Endpoints: []string{endpoint}, TLS: s.options.TLS.Clone(),
		Username: s.options.Username, Password: s.options.Password,
		DialTimeout: min(s.options.AttemptTimeout(), connectTimeout), DialKeepAliveTime: keepAlive, DialKeepAliveTimeout: keepAliveTimeout,
		DialOptions: dial,
		// Leave retries to this package, which limits them by time and returns the cause.
		MaxUnaryRetries: 1,
		Logger:          zap.NewNop(), // failures are reported through errors
	})
}

// failFast is a grpc.UnaryClientInterceptor that makes a request fail at once, with the cause, if there is no
// connection. By default the etcd client would wait for one until the deadline.
func failFast(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
	return invoke(ctx, method, request, reply, conn, append(options, grpc.WaitForReady(false))...)
}

// ask calls request with the etcd client, and retries while the servers are unavailable, for up to Options.Timeout.
func (s *Store) ask(ctx context.Context, request func(context.Context, *clientv3.Client) error) error {
	return s.options.Ask(ctx, s.name, func(ctx context.Context) error {
		client, err := s.connect(ctx)
		if err == nil {
			ctx, cancel := s.impatient(ctx)
			defer cancel()
			err = request(ctx, client)
		}
		err = s.wrap(err)
		s.judge(client, err)
		return err
	})
}

// root returns the prefix of all this store's entries in etcd. The same string is also the name of a marker key. Every
// commit that deletes an entry writes the marker, so that other transactions can detect the deletion.
func (s *Store) root() string { return s.address.Prefix + "/" }

// Close cancels running operations, deletes this store's bookkeeping keys, and closes the etcd client.
func (s *Store) Close() error {
	if !s.gate.Close() {
		return nil
	}
	s.background.Wait()
	// Nothing else runs any more, so mu is not needed.
	if client := s.clients[s.member]; client != nil {
		s.forgetSlots(client)
	}
	var errs []error
	for _, client := range s.clients {
		if err := client.Close(); err != nil && !errors.Is(err, context.Canceled) {
			errs = append(errs, cnm.E("close "+s.name, cnm.Internal, err))
		}
	}
	return errors.Join(errs...)
}

// View implements cnm.Store. All reads are at one revision. If that revision is compacted while fn runs, further reads
// return a Conflict error.
func (s *Store) View(ctx context.Context, fn func(cnm.Tx) error) error {
	ctx, leave, err := s.gate.Enter(ctx, s.name)
	if err != nil {
		return cnm.Wrap("read", err)
	}
	defer leave()
	r := &reader{store: s, ctx: ctx}
	if !cnm.IsOptimistic(ctx) {
		if err := r.pin(); err != nil {
			return cnm.Wrap("read", err)
		}
	}
	return remotestore.NewTransaction(r, false).Run(fn)
}

// Update implements cnm.Store. It reruns fn whenever another writer has changed the data that fn read, until ctx is
// done. If the servers stop answering for longer than Options.Timeout just after the commit was sent, Update returns an
// Unavailable error which says that the outcome is unknown. Commits that get no response and turn out not to be applied
// are repeated for up to Options.Timeout.
func (s *Store) Update(ctx context.Context, fn func(cnm.Tx) error) error {
	ctx, leave, err := s.gate.Enter(ctx, s.name)
	if err != nil {
		return cnm.Wrap("write", err)
	}
	defer leave()
	next, began := &reader{store: s, ctx: ctx}, time.Now()
	// Skip the optimistic commit from the cache while the servers are unresponsive, and start with a read instead. A
	// failed read is harmless, whereas a commit that times out has an unknown outcome.
	if cnm.IsOptimistic(ctx) && ctx.Err() == nil && !s.options.Silent() {
		if next, err = s.tryCached(ctx, fn); next == nil {
			return err
		}
	}
	return s.options.Race(ctx, s.name, func(ctx context.Context) error {
		r := next
		next = &reader{store: s, ctx: ctx}
		t := remotestore.NewTransaction(r, true)
		if err := t.Run(fn); err != nil {
			if errors.Is(err, errForgotten) {
				return remotestore.ErrLost
			}
			return err
		}
		if ctx.Err() != nil {
			return remotestore.Interrupted(ctx, s.name)
		}
		err := s.commit(ctx, r, t.Writes())
		if errors.Is(err, errUnanswered) && time.Since(began) > s.options.Timeout {
			err = cnm.E(s.name, cnm.Unavailable, errors.New("its servers do not complete the commit; nothing was changed"))
		}
		return cnm.Wrap("write", err)
	})
}

// errForgotten means that etcd no longer has the revision from which a transaction is reading. Never reassign this
// variable.
var errForgotten = errors.New("the revision being read is no longer available (compaction or restore); try again")

// reader reads a consistent snapshot from etcd. Its first request fixes the revision, and all later requests read at
// that revision.
type reader struct {
	store    *Store
	ctx      context.Context
	revision int64            // 0 before the first request
	keys     map[string]int64 // keys read, with the revision of their last change, or 0 if missing
	prefixes []string         // prefixes listed
	// fetched has the responses for keys that an earlier request has already read at this revision.
	fetched map[string]*clientv3.GetResponse
}

// pin fixes the reader at the latest revision.
func (r *reader) pin() error {
	_, err := r.get(r.store.root(), clientv3.WithKeysOnly())
	return err
}

func (r *reader) get(key string, options ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	var response *clientv3.GetResponse
	err := r.store.ask(r.ctx, func(ctx context.Context, client *clientv3.Client) (err error) {
		response, err = client.Get(ctx, key, append(options, clientv3.WithRev(r.revision))...)
		return err
	})
	if err != nil {
		return nil, cnm.Wrap("read", err)
	}
	if r.revision == 0 {
		r.revision = response.Header.Revision
	}
	return response, nil
}

// Get reads a key at the reader's revision, and records it for the commit's conflict check.
func (r *reader) Get(key string) ([]byte, bool, error) {
	response := r.fetched[key]
	if response == nil {
		var err error
		if response, err = r.get(r.store.root() + key); err != nil {
			return nil, false, err
		}
	}
	if r.keys == nil {
		r.keys = make(map[string]int64)
	}
	if len(response.Kvs) == 0 {
		r.keys[key] = 0
		r.store.cache.set(key, nil, false)
		return nil, false, nil
	}
	entry := response.Kvs[0]
	r.keys[key] = entry.ModRevision
	r.store.cache.set(key, entry.Value, true)
	return append([]byte{}, entry.Value...), true, nil
}

// List reads the keys under a prefix at the reader's revision, and records the prefix for the commit's conflict check.
func (r *reader) List(prefix string) ([]cnm.KeyValue, error) {
	root := r.store.root()
	response, err := r.get(root+prefix, clientv3.WithPrefix())
	if err != nil {
		return nil, err
	}
	r.prefixes = append(r.prefixes, prefix)
	out := make([]cnm.KeyValue, 0, len(response.Kvs))
	for _, entry := range response.Kvs {
		if key := strings.TrimPrefix(string(entry.Key), root); key != "" {
			out = append(out, cnm.KeyValue{Key: key, Value: append([]byte{}, entry.Value...)})
		}
	}
	return out, nil
}
