package rig_test

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"maps"
	"net/netip"
	"slices"
	"testing"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/membership/worker"
	"github.com/docker/libnetwork/internal/cluster/record"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/remotestore"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/rig"
)

// gated is a store as an etcd member shows it to a worker.
type gated struct {
	cnm.Store
	worker worker.Worker
}

type txReader struct{ cnm.Tx }

func (r txReader) Get(key string) ([]byte, bool, error) {
	value, err := r.Tx.Get(key)
	if errors.Is(err, cnm.NotFound) {
		return nil, false, nil
	}
	return value, err == nil, err
}

func (g gated) Update(ctx context.Context, fn func(cnm.Tx) error) error {
	return g.Store.Update(ctx, func(tx cnm.Tx) error {
		draft := remotestore.NewTransaction(txReader{tx}, true)
		err := draft.Run(fn)
		if err == nil {
			err = g.worker.May(txReader{tx}, draft.Writes())
		}
		for _, w := range draft.Writes() {
			if err == nil && w.Delete {
				err = tx.Delete(w.Key)
			} else if err == nil {
				err = tx.Put(w.Key, w.Value)
			}
		}
		return err
	})
}

func (g gated) Watch(ctx context.Context, prefix string) iter.Seq2[[]cnm.StoreChange, error] {
	return g.Store.(cnm.Watcher).Watch(ctx, prefix)
}

// site is a network with two administrators and a worker, whose daemon writes through the check of an etcd member.
type site struct {
	c                    *rig.Cluster
	t                    *testing.T
	admin, other, worker siteHost
	network              *cnm.Network
	// store is an administrator's connection, and gate the worker's.
	store cnm.Store
	gate  gated
}

// siteHost is a host with methods that read its kernel.
type siteHost struct{ *rig.Host }

// runSite calls test with a new site. Its hosts look for plugins in pluginDirs.
func runSite(t *testing.T, test func(*site), pluginDirs ...string) {
	t.Helper()
	rig.Run(t, 3, func(c *rig.Cluster) {
		hosts := c.Hosts()
		s := &site{c: c, t: c.T, admin: siteHost{hosts[0]}, other: siteHost{hosts[1]}, worker: siteHost{hosts[2]}, network: c.CreateNetwork("app", false)}
		s.store = c.Store.Client(new(rig.Uplink))
		s.gate = gated{s.store, worker.Worker{ID: s.worker.ID(), Address: s.worker.Address()}}
		for _, h := range hosts {
			h.Stop()
			a, isWorker := cluster.Admission{Schema: cluster.RecordVersion, ID: h.ID(), Address: h.Address()}, h == s.worker.Host
			s.must(s.put(s.store, cluster.Admissions+a.ID, record.Admission{Admission: a, Worker: isWorker}))
			h.Configure = func(config *engine.Config) {
				config.Machine, config.Address, config.Plugins.SocketFolders = strict{config.Machine}, h.Address(), pluginDirs
				if isWorker {
					config.Shared = gated{config.Shared, s.gate.worker}
				}
			}
		}
		for _, h := range hosts {
			h.Start()
		}
		await(c, "the store", func() bool { return !slices.ContainsFunc(hosts, func(h *rig.Host) bool { return !h.Shared.Synced() }) })
		test(s)
	})
}

// createNetwork creates an internal overlay network, and waits until the other administrator has it.
func (s *site) createNetwork(draft engine.Network) *cnm.Network {
	s.t.Helper()
	draft.Driver, draft.EnableIPv4, draft.Internal = "overlay", true, true
	n, err := s.admin.CreateNetwork(s.t.Context(), draft)
	s.must(err)
	await(s.c, "network "+n.Name, func() bool { return s.other.View().Network(n.ID) != nil })
	return n
}

func encryptedNetwork() engine.Network {
	return engine.Network{Name: "secret", Options: map[string]string{"encrypted": "true"}}
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) put(store cnm.Store, key string, content any) error {
	value, err := json.Marshal(content)
	if err != nil {
		return err
	}
	return store.Update(s.t.Context(), func(tx cnm.Tx) error { return tx.Put(key, value) })
}

// fields is a record as JSON has it.
type fields map[string]json.RawMessage

// edited returns the stored record of a key with the fields of a JSON object.
func (s *site) edited(key, change string) fields {
	s.t.Helper()
	out := make(fields)
	s.must(s.store.View(s.t.Context(), func(tx cnm.Tx) error {
		value, found, err := txReader{tx}.Get(key)
		if found {
			err = json.Unmarshal(value, &out)
		}
		return err
	}))
	var changed fields
	s.must(json.Unmarshal([]byte(change), &changed))
	maps.Copy(out, changed)
	return out
}

// attach starts a container, and waits until the first administrator knows it.
func (s *site) attach(h siteHost, draft engine.Endpoint) *engine.Endpoint {
	s.t.Helper()
	ep := h.MustAttach(s.network, draft).Endpoint
	await(s.c, "container "+draft.Name, func() bool { return h == s.admin || s.admin.sendsTo(ep.MAC).IsValid() })
	return ep
}

func (s *site) keyOf(id string) string { return record.Endpoints + s.network.ID + "/" + id }

// serviceOf waits for a service of another host than the first administrator, and returns its ID.
func (s *site) serviceOf(name string) (out string) {
	s.t.Helper()
	await(s.c, "service "+name, func() bool {
		for id, p := range s.admin.Places(s.network.ID) {
			if p.Service && p.Name == name {
				out = id
			}
		}
		return out != ""
	})
	return out
}

// observed returns all that the host's kernel has.
func (h siteHost) observed() (all netstate.Part) {
	for _, p := range h.Observed() {
		all.Forwards, all.Intents = append(all.Forwards, p.Forwards...), append(all.Intents, p.Intents...)
		all.Neighbors = append(all.Neighbors, p.Neighbors...)
	}
	return all
}

// sendsTo returns where the host's kernel sends the frames for a MAC address; the zero Addr if nowhere.
func (h siteHost) sendsTo(mac netstate.MAC) netip.Addr {
	for _, f := range h.observed().Forwards {
		if f.MAC == mac {
			return f.Host
		}
	}
	return netip.Addr{}
}

// opened returns the addresses that the host's policies let containers reach, or be reached from.
func (h siteHost) opened() (out []netip.Addr) {
	for _, i := range h.observed().Intents {
		if i.Kind == netstate.Reach && i.Target.IsValid() {
			out = append(out, i.Target)
		} else if i.Kind == netstate.Permit && i.Source.IsValid() {
			out = append(out, i.Source)
		}
	}
	return out
}

// allowCache confines the containers labelled app=api to those labelled app=cache.
func (s *site) allowCache() {
	s.t.Helper()
	s.must(s.admin.CreatePolicy(s.t.Context(), s.network, engine.Policy{
		Name: "api", To: map[string]string{"app": "api"}, Egress: &cnm.Egress{Allow: []cnm.Destination{{Labels: map[string]string{"app": "cache"}}}},
	}))
	s.attach(s.admin, engine.Endpoint{Name: "api", Labels: map[string]string{"app": "api"}})
}
