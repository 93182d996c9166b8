// Package zookeeper implements cnm.Store on ZooKeeper 3.4 or later.
//
// Every commit writes the prefix's node, and each key is a direct child of it. Keys are not nested, because a
// transaction cannot also create the parent nodes that keys with slashes would need. Updates from all processes are
// serialized; package versioned explains how, and how reads are cached. Other programs must not write under the prefix.
// One Update must fit in a ZooKeeper message, about 900 KiB.
package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/remotestore"
	"github.com/docker/libnetwork/internal/datastore/versioned"
)

// DefaultPort is ZooKeeper's default client port.
const DefaultPort = 2181

// Size and concurrency limits.
const (
	// maxBytes is the maximum size of a commit. Servers and the client accept messages of up to 1 MiB
	// (jute.maxbuffer).
	maxBytes = 900 << 10
	// maxWrites is the maximum number of keys in one commit. The limit leaves room in the ZooKeeper request for the
	// keys' node paths.
	maxWrites = 1000
	// concurrentReads is the maximum number of nodes that Fetch reads in parallel.
	concurrentReads = 32
	// largestMessage is the maximum size of a ZooKeeper response in bytes. It is large because a single response lists
	// all keys of the store.
	largestMessage = 64 << 20
)

// Options configure the connection. With a Username and Password the client logs in with ZooKeeper's digest scheme, and
// only that user can access the nodes it creates.
type Options = remotestore.Options

// Open returns a store, which also implements cnm.Watcher. The address is host:port/prefix, and may list several
// comma-separated servers. The prefix is the path of the parent node of all keys, and defaults to "libnetwork". A
// malformed address or option is an Invalid error. Open does not connect; operations return Unavailable while no server
// answers.
func Open(address string, options Options) (*versioned.Store, error) {
	const op = "open zookeeper store"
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
	if first, _, _ := strings.Cut(parsed.Prefix, "/"); first == "zookeeper" {
		return nil, cnm.E(op, cnm.Invalid, fmt.Errorf("prefix %q: is reserved by ZooKeeper; choose another", parsed.Prefix))
	}
	s := &server{
		name: fmt.Sprintf("zookeeper store %q", parsed), root: "/" + parsed.Prefix, servers: parsed.Servers, options: options,
		acl: zk.WorldACL(zk.PermAll),
	}
	if options.Username != "" {
		s.acl = zk.DigestACL(zk.PermAll, options.Username, options.Password)
	}
	return versioned.New(s.name, options, s), nil
}

// server implements versioned.Server on a ZooKeeper client.
type server struct {
	name    string
	root    string // path of the parent node of all keys
	servers []string
	options Options
	acl     []zk.ACL
	calls   sync.WaitGroup

	mu      sync.Mutex // guards what follows
	session *session
}

// call runs a request in a goroutine, and returns early if ctx is done. This is needed because the ZooKeeper client
// does not take contexts. An abandoned request keeps running until the client notices that the connection is lost.
// Close waits for such requests.
func call[T any](ctx context.Context, s *server, request func(*zk.Conn) (T, error)) (T, error) {
	var none T
	conn, err := s.connection(ctx)
	if err != nil {
		return none, err
	}
	type result struct {
		value T
		err   error
	}
	done := make(chan result, 1)
	s.calls.Go(func() {
		value, err := request(conn)
		done <- result{value, err}
	})
	select {
	case r := <-done:
		return r.value, s.wrap(r.err)
	case <-ctx.Done():
		return none, cnm.E(s.name, cnm.Unavailable, errors.New("no answer; check that its servers run and can be reached"))
	}
}

// wrap adds an error kind, such as cnm.Unavailable, to an error from the ZooKeeper client. It returns ErrNoNode,
// ErrNodeExists, ErrBadVersion and ErrNotEmpty unchanged, because callers handle those errors themselves.
func (s *server) wrap(err error) error {
	switch {
	case err == nil, errors.Is(err, zk.ErrNoNode), errors.Is(err, zk.ErrNodeExists), errors.Is(err, zk.ErrBadVersion), errors.Is(err, zk.ErrNotEmpty):
		return err
	case errors.Is(err, zk.ErrNoAuth), errors.Is(err, zk.ErrAuthFailed), errors.Is(err, zk.ErrInvalidACL):
		return cnm.E(s.name, cnm.Forbidden, fmt.Errorf("%w; check the user name and the password", err))
	case errors.Is(err, zk.ErrBadArguments), errors.Is(err, zk.ErrInvalidPath), errors.Is(err, zk.ErrAPIError), errors.Is(err, zk.ErrShortBuffer):
		return cnm.E(s.name, cnm.Internal, err)
	}
	// Any other error means a lost connection, a lost session, or a ZooKeeper cluster without a leader.
	return cnm.E(s.name, cnm.Unavailable, err)
}

func (s *server) node(key string) string { return s.root + "/" + remotestore.EscapeKey(key, "") }

// Head reads the head entry, which every commit writes, from the root node. It syncs first, because the connected
// server may lag behind the leader.
func (s *server) Head(ctx context.Context) (uint64, []byte, error) {
	type found struct {
		version uint64
		value   []byte
	}
	f, err := call(ctx, s, func(conn *zk.Conn) (found, error) {
		if _, err := conn.Sync(s.root); err != nil {
			return found{}, err
		}
		value, stat, err := conn.Get(s.root)
		if errors.Is(err, zk.ErrNoNode) {
			return found{}, nil
		}
		if err != nil {
			return found{}, err
		}
		return found{uint64(stat.Version) + 1, value}, nil
	})
	return f.version, f.value, err
}

// Load lists the children of the root node, and reads them all.
func (s *server) Load(ctx context.Context) (map[string][]byte, error) {
	names, err := call(ctx, s, func(conn *zk.Conn) ([]string, error) {
		names, _, err := conn.Children(s.root)
		if errors.Is(err, zk.ErrNoNode) {
			return nil, nil
		}
		return names, err
	})
	if err != nil {
		return nil, err
	}
	var keys []string
	for _, name := range names {
		if key, ok := remotestore.UnescapeKey(name); ok {
			keys = append(keys, key)
		}
	}
	return s.Fetch(ctx, keys)
}

// Fetch reads the given keys concurrently, and omits those that do not exist.
func (s *server) Fetch(ctx context.Context, keys []string) (map[string][]byte, error) {
	return call(ctx, s, func(conn *zk.Conn) (map[string][]byte, error) {
		var mu sync.Mutex // guards out and failure
		out := make(map[string][]byte, len(keys))
		var failure error
		var group sync.WaitGroup
		next := make(chan string)
		for range min(concurrentReads, len(keys)) {
			group.Go(func() {
				for key := range next {
					value, _, err := conn.Get(s.node(key))
					mu.Lock()
					switch {
					case err == nil:
						out[key] = append([]byte{}, value...)
					case !errors.Is(err, zk.ErrNoNode):
						failure = err
					}
					mu.Unlock()
				}
			})
		}
		for _, key := range keys {
			next <- key
		}
		close(next)
		group.Wait()
		return out, failure
	})
}

// Commit applies the writes in one ZooKeeper multi operation. The operation also stores the commit history (head) in
// the root node, and succeeds only if that node still has the given version.
func (s *server) Commit(ctx context.Context, version uint64, head []byte, writes []remotestore.Write) (uint64, error) {
	size := len(head)
	for _, w := range writes {
		size += len(w.Key) + len(w.Value)
	}
	if len(writes) > maxWrites || size > maxBytes {
		return 0, cnm.E(s.name, cnm.Exhausted, fmt.Errorf("one transaction cannot write %d keys and %d bytes: at most %d and %d; write them in several",
			len(writes), size, maxWrites, maxBytes))
	}
	if version == 0 {
		if err := s.makeRoot(ctx); err != nil {
			return 0, err
		}
		version = 1 // the version of a newly created root node
	}
	return call(ctx, s, func(conn *zk.Conn) (uint64, error) {
		operations := []any{&zk.SetDataRequest{Path: s.root, Data: head, Version: int32(version - 1)}}
		for _, w := range writes {
			needed, err := s.operation(conn, w)
			if err != nil {
				return 0, err
			}
			operations = append(operations, needed...)
		}
		results, err := conn.Multi(operations...)
		switch {
		case errors.Is(err, zk.ErrBadVersion), errors.Is(err, zk.ErrNoNode), errors.Is(err, zk.ErrNodeExists):
			// These errors mean that another process has committed: either the head's version has changed, or a node
			// was created or deleted after its existence was checked.
			return 0, remotestore.ErrLost
		case err != nil:
			return 0, err
		case len(results) == 0 || results[0].Stat == nil:
			return 0, zk.ErrAPIError
		}
		return uint64(results[0].Stat.Version) + 1, nil
	})
}

// operation returns the ZooKeeper operations for a write, which depend on whether the node exists.
func (s *server) operation(conn *zk.Conn, w remotestore.Write) ([]any, error) {
	path := s.node(w.Key)
	exists, _, err := conn.Exists(path)
	switch {
	case err != nil:
		return nil, err
	case w.Delete && !exists:
		return nil, nil
	case w.Delete:
		return []any{&zk.DeleteRequest{Path: path, Version: -1}}, nil
	case exists:
		return []any{&zk.SetDataRequest{Path: path, Data: w.Value, Version: -1}}, nil
	}
	return []any{&zk.CreateRequest{Path: path, Data: w.Value, Acl: s.acl}}, nil
}

// makeRoot creates the prefix's node and its ancestors.
func (s *server) makeRoot(ctx context.Context) error {
	path := ""
	for element := range strings.SplitSeq(strings.TrimPrefix(s.root, "/"), "/") {
		path += "/" + element
		_, err := call(ctx, s, func(conn *zk.Conn) (string, error) { return conn.Create(path, nil, 0, s.acl) })
		if err != nil && !errors.Is(err, zk.ErrNodeExists) {
			return err
		}
	}
	return nil
}

// Wait waits for the next commit, with a ZooKeeper watch on the root node, which every commit writes.
func (s *server) Wait(ctx context.Context, version uint64) error {
	type watch struct {
		changed bool
		events  <-chan zk.Event
	}
	w, err := call(ctx, s, func(conn *zk.Conn) (watch, error) {
		exists, stat, events, err := conn.ExistsW(s.root)
		if err != nil {
			return watch{}, err
		}
		now := uint64(0)
		if exists {
			now = uint64(stat.Version) + 1
		}
		return watch{now != version, events}, nil
	})
	if err != nil || w.changed {
		return err
	}
	select {
	case event := <-w.events:
		return s.wrap(event.Err)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Close ends the session, and waits for requests that are still running.
func (s *server) Close() error {
	s.mu.Lock()
	session := s.session
	s.mu.Unlock()
	if session != nil {
		session.close()
	}
	s.calls.Wait()
	return nil
}

// leastSession and maxSession bound the ZooKeeper session timeout. That timeout is how long a server waits for a
// silent client, and how long the client waits for a silent server.
const (
	leastSession = 2 * time.Second
	maxSession   = 20 * time.Second
)
