// Package consul implements cnm.Store on Consul's key-value store.
//
// Consul allows 64 operations per transaction, so one Update can write at most 62 keys and 512 KiB in total, measured
// in base64. A larger one fails with Exhausted. Updates from all processes are serialized; package versioned explains
// how, and how reads are cached. Other programs must not write under the prefix.
package consul

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/remotestore"
	"github.com/docker/libnetwork/internal/datastore/versioned"
)

// DefaultPort is Consul's default HTTP port.
const DefaultPort = 8500

// Consul's limits on one transaction: the maximum number of operations (documented with the KV verbs), and the maximum
// request size in bytes (kv_max_value_size).
const (
	maxOperations = 64
	maxBytes      = 512 << 10
)

// Timeouts for requests to Consul.
const (
	connectTimeout = 2 * time.Second
	// waitTime is how long a blocking query waits for a change. waitGrace is the extra time allowed for its response.
	waitTime  = 30 * time.Second
	waitGrace = 10 * time.Second
)

// Options configure the connection. If Username is set, the client uses HTTP basic authentication. Otherwise Password
// is used as a Consul ACL token, and defaults to the environment variable CONSUL_HTTP_TOKEN.
type Options = remotestore.Options

// Open returns a store, which also implements cnm.Watcher. The address is host:port/prefix, and may list several
// comma-separated agents, of which any that answers is used. The key prefix defaults to "libnetwork". A malformed
// address or option is an Invalid error. Open does not connect; operations return Unavailable while no agent answers.
func Open(address string, options Options) (*versioned.Store, error) {
	const op = "open consul store"
	parsed, err := remotestore.ParseAddress(address, DefaultPort)
	if err != nil {
		return nil, cnm.Wrap(op, err)
	}
	if options, err = options.Complete(); err != nil {
		return nil, cnm.Wrap(op, err)
	}
	s := &server{
		name: fmt.Sprintf("consul store %q", parsed), prefix: parsed.Prefix + "/",
		transport: &http.Transport{
			TLSClientConfig: options.TLS, ForceAttemptHTTP2: true, IdleConnTimeout: time.Minute,
			DialContext: (&net.Dialer{Timeout: connectTimeout}).DialContext, TLSHandshakeTimeout: connectTimeout,
		},
	}
	for _, agent := range parsed.Servers {
		client, err := s.newClient(agent, options)
		if err != nil {
			return nil, cnm.E(op, cnm.Invalid, err)
		}
		s.clients = append(s.clients, client)
	}
	return versioned.New(s.name, options, s), nil
}

// server implements versioned.Server on Consul's HTTP API.
type server struct {
	name      string
	prefix    string // ends with a slash
	transport *http.Transport
	clients   []*api.Client
	// answering selects the client in use: its index in the clients slice is this counter modulo the slice's length.
	// The counter is incremented when that client's Consul agent does not answer.
	answering atomic.Uint64
}

func (s *server) newClient(agent string, options Options) (*api.Client, error) {
	config := &api.Config{Address: agent, Scheme: "http", HttpClient: &http.Client{Transport: refusals{s.transport}}}
	if options.TLS != nil {
		config.Scheme = "https"
	}
	if options.Username != "" {
		config.HttpAuth = &api.HttpBasicAuth{Username: options.Username, Password: options.Password}
	} else {
		config.Token = options.Password
	}
	return api.NewClient(config)
}

// refusals is an HTTP transport that returns an api.StatusError when Consul answers a transaction with an error status.
// The Consul client returns such errors for other requests, but discards the status code for transactions.
type refusals struct{ http.RoundTripper }

// maxReason limits how much of an error response is read, in bytes.
const maxReason = 1 << 10

// RoundTrip sends the request. For a request to Consul's /v1/txn endpoint, it turns any HTTP error status except 409
// Conflict into an api.StatusError.
func (t refusals) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := t.RoundTripper.RoundTrip(request)
	if err != nil || request.URL.Path != "/v1/txn" || response.StatusCode < http.StatusBadRequest || response.StatusCode == http.StatusConflict {
		return response, err
	}
	defer response.Body.Close() //nolint:errcheck // read only
	reason, _ := io.ReadAll(io.LimitReader(response.Body, maxReason))
	return nil, api.StatusError{Code: response.StatusCode, Body: strings.TrimSpace(string(reason))}
}

// ask sends a request to the Consul agent that is currently in use. If that agent is unavailable, the request fails and
// later requests go to the next agent in the list.
func (s *server) ask(request func(*api.Client) error) error {
	at := s.answering.Load()
	err := s.wrap(request(s.clients[at%uint64(len(s.clients))]))
	if errors.Is(err, cnm.Unavailable) {
		s.answering.CompareAndSwap(at, at+1)
	}
	return err
}

func (s *server) wrap(err error) error {
	var known *cnm.Error
	var status api.StatusError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &known), errors.Is(err, remotestore.ErrLost):
		return err
	case !errors.As(err, &status):
		return cnm.E(s.name, cnm.Unavailable, err)
	}
	switch {
	case status.Code == http.StatusForbidden || status.Code == http.StatusUnauthorized:
		return cnm.E(s.name, cnm.Forbidden, fmt.Errorf("%w; check the token, and that it may write below %q", err, s.prefix))
	case status.Code == http.StatusRequestEntityTooLarge:
		return cnm.E(s.name, cnm.Exhausted, fmt.Errorf("%w; one transaction writes more than the servers allow", err))
	case status.Code >= 500, status.Code == http.StatusTooManyRequests:
		return cnm.E(s.name, cnm.Unavailable, err)
	}
	return cnm.E(s.name, cnm.Internal, err)
}

// consistent returns query options for a strongly consistent read, rather than one server's possibly stale copy.
func consistent(ctx context.Context) *api.QueryOptions {
	return (&api.QueryOptions{RequireConsistent: true}).WithContext(ctx)
}

func (s *server) headKey() string { return s.prefix + ".head" }

func (s *server) key(key string) string { return s.prefix + remotestore.EscapeKey(key, "/") }

// Head reads the head entry, the one Consul key that every commit writes. The returned version is that key's
// ModifyIndex.
func (s *server) Head(ctx context.Context) (version uint64, value []byte, err error) {
	err = s.ask(func(client *api.Client) error {
		pair, _, err := client.KV().Get(s.headKey(), consistent(ctx))
		if err == nil && pair != nil {
			version, value = pair.ModifyIndex, pair.Value
		}
		return err
	})
	return version, value, err
}

// Load reads all entries under the prefix in one request.
func (s *server) Load(ctx context.Context) (map[string][]byte, error) {
	out := make(map[string][]byte)
	err := s.ask(func(client *api.Client) error {
		pairs, _, err := client.KV().List(s.prefix, consistent(ctx))
		for _, pair := range pairs {
			if key, ok := remotestore.UnescapeKey(strings.TrimPrefix(pair.Key, s.prefix)); ok {
				out[key] = append([]byte{}, pair.Value...)
			}
		}
		return err
	})
	return out, err
}

// Fetch reads the given keys one by one, and omits those that do not exist.
func (s *server) Fetch(ctx context.Context, keys []string) (map[string][]byte, error) {
	out := make(map[string][]byte)
	err := s.ask(func(client *api.Client) error {
		for _, key := range keys {
			pair, _, err := client.KV().Get(s.key(key), consistent(ctx))
			if err != nil {
				return err
			}
			if pair != nil {
				out[key] = append([]byte{}, pair.Value...)
			}
		}
		return nil
	})
	return out, err
}

// Commit applies the writes in one Consul transaction. The transaction also replaces the head entry, which every commit
// writes, and succeeds only if that entry still has the given version (check-and-set).
func (s *server) Commit(ctx context.Context, version uint64, head []byte, writes []remotestore.Write) (uint64, error) {
	operations := api.TxnOps{{KV: &api.KVTxnOp{Verb: api.KVCAS, Key: s.headKey(), Value: head, Index: version}}}
	for _, w := range writes {
		op := &api.KVTxnOp{Verb: api.KVSet, Key: s.key(w.Key), Value: w.Value}
		if w.Delete {
			op = &api.KVTxnOp{Verb: api.KVDelete, Key: s.key(w.Key)}
		}
		operations = append(operations, &api.TxnOp{KV: op})
	}
	if len(operations) > maxOperations-1 {
		return 0, cnm.E(s.name, cnm.Exhausted, fmt.Errorf("one transaction cannot write %d keys: Consul allows %d; write them in several", len(writes), maxOperations-2))
	}
	body, err := json.Marshal(operations)
	if err != nil {
		return 0, cnm.E(s.name, cnm.Internal, err)
	}
	if size := len(body) + len("\n"); size > maxBytes {
		return 0, cnm.E(s.name, cnm.Exhausted, fmt.Errorf("one transaction cannot write %d bytes, in base64: Consul allows %d; write them in several", size, maxBytes))
	}
	var next uint64
	err = s.ask(func(client *api.Client) error {
		made, response, _, err := client.Txn().Txn(operations, consistent(ctx))
		switch {
		case err != nil:
			return err
		case made && len(response.Results) > 0 && response.Results[0].KV != nil:
			next = response.Results[0].KV.ModifyIndex
			return nil
		}
		return s.refusal(response.Errors)
	})
	return next, err
}

// refusal converts the reasons for which Consul rolled back a transaction to an error. It has to match their text,
// because Consul gives no error codes.
func (s *server) refusal(reasons api.TxnErrors) error {
	if len(reasons) == 0 {
		return cnm.E(s.name, cnm.Internal, errors.New("the transaction was refused without a reason"))
	}
	switch first := reasons[0]; {
	case first.OpIndex == 0 && strings.Contains(first.What, "index is stale"):
		return remotestore.ErrLost
	case strings.Contains(first.What, "Permission denied"):
		return api.StatusError{Code: http.StatusForbidden, Body: first.What}
	default:
		return cnm.E(s.name, cnm.Internal, fmt.Errorf("the transaction was refused: %s", first.What))
	}
}

// Wait uses a Consul blocking query to wait for the next commit. It watches the head entry, which every commit writes.
func (s *server) Wait(ctx context.Context, version uint64) error {
	ctx, cancel := context.WithTimeout(ctx, waitTime+waitGrace)
	defer cancel()
	return s.ask(func(client *api.Client) error {
		query := consistent(ctx)
		pair, meta, err := client.KV().Get(s.headKey(), query)
		committed := (pair != nil && pair.ModifyIndex != version) || (pair == nil && version != 0)
		if err != nil || committed {
			return err
		}
		query = consistent(ctx)
		query.WaitIndex, query.WaitTime = meta.LastIndex, waitTime
		_, _, err = client.KV().Get(s.headKey(), query)
		return err
	})
}

// Close closes the idle HTTP connections.
func (s *server) Close() error {
	s.transport.CloseIdleConnections()
	return nil
}
