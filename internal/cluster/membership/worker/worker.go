// Package worker decides what a host with the worker role may write to the cluster store: its own host record, its
// endpoints, and its reservations (claims) of names and addresses. Writes to any other key are refused, unless this
// package has a rule for that key. If workers must write a new kind of record, add a rule for it here.
package worker

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/record"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/remotestore"
)

// Prefixes of the keys that packages cluster/store and ipams/shared write. The comment after a prefix shows the rest of
// the key.
const (
	hosts     = record.Hosts
	endpoints = record.Endpoints
	names     = record.Names
	known     = "global/known/"             // NETWORK/HOST
	released  = "global/endpoint-released/" // NETWORK/HOST
	receipts  = "global/receipt/"           // NETWORK/PUBLISHER/HOST
	taken     = "global/taken/"             // HOST/ENDPOINT
	answers   = "global/answer/"            // ASKER/HOST, ASKER/HOST/SLOT or ASKER/HOST/SERIAL
	pools     = "ipam/pools/"               // POOL
	addresses = "ipam/addresses/"           // INSTANCE/ADDRESS
)

// Worker identifies the worker whose writes are checked.
type Worker struct {
	ID string
	// Address is the worker's IP address, as stated in its TLS certificate.
	Address netip.Addr
}

// May checks that the worker has permission for every write in one commit, and returns a Forbidden error if it does
// not. The result stays valid as long as the values read through state.Get are unchanged.
func (w Worker) May(state remotestore.Reader, writes []remotestore.Write) error {
	c := &commit{Worker: w, state: state, writes: writes}
	c.after.Read = c.readAfter
	for _, write := range writes {
		err := c.check(write)
		if c.failure != nil {
			return c.failure
		}
		if err != nil {
			return cnm.E("", cnm.Forbidden, fmt.Errorf("this host is a worker and may not change %q: %w", write.Key, err))
		}
	}
	return nil
}

// commit holds the state that Worker.May needs while it checks the writes of one store transaction.
type commit struct {
	Worker
	state  remotestore.Reader
	writes []remotestore.Write
	// after is the state that the store will have once all the writes are applied.
	after record.Snapshot
	// failure is set if reading the store failed, which makes the result invalid.
	failure error
}

var (
	errShared  = errors.New("do this on an administrator host")
	errForeign = errors.New("it belongs to another host")
)

func (c *commit) check(w remotestore.Write) error {
	for prefix, rule := range map[string]func(string, remotestore.Write) error{
		hosts: c.host, cluster.Admissions: c.admission, endpoints: c.endpoint, names: c.name,
		known: c.perNetwork, released: c.perNetwork, receipts: c.receipt, taken: c.notice, answers: c.answer, addresses: c.address,
		record.Holders: c.holder,
	} {
		if rest, is := strings.CutPrefix(w.Key, prefix); is {
			return rule(rest, w)
		}
	}
	return errShared
}

// readAfter returns the value that a key will have after the commit; nil if there is none. A key that is written twice
// counts as missing, because the writes may be in different branches of the transaction and its final value is unknown.
func (c *commit) readAfter(key string) []byte {
	var written [][]byte
	for _, w := range c.writes {
		if w.Key == key && w.Delete {
			return nil
		} else if w.Key == key {
			written = append(written, w.Value)
		}
	}
	if len(written) > 1 {
		return nil
	} else if len(written) == 1 {
		return written[0]
	}
	value, found, err := c.state.Get(key)
	c.failure = errors.Join(c.failure, err)
	if !found {
		return nil
	}
	return value
}

// stored decodes the record at key, and reports whether it exists. An undecodable record is returned as the zero value,
// so it never counts as the worker's own.
func stored[R any](c *commit, key string) (out R, found bool) {
	value, found, err := c.state.Get(key)
	c.failure = errors.Join(c.failure, err)
	if found && json.Unmarshal(value, &out) != nil {
		return *new(R), true
	}
	return out, found
}

// listed decodes the records under a key prefix. The map is keyed by the part of each key after the prefix.
func listed[R any](c *commit, prefix string) map[string]R {
	entries, err := c.state.List(prefix)
	c.failure = errors.Join(c.failure, err)
	out := make(map[string]R, len(entries))
	for _, entry := range entries {
		var one R
		if json.Unmarshal(entry.Value, &one) == nil {
			out[strings.TrimPrefix(entry.Key, prefix)] = one
		}
	}
	return out
}

func (c *commit) host(id string, w remotestore.Write) error {
	if id != c.ID {
		return errForeign
	}
	if w.Delete {
		return nil
	}
	is, err := record.Decode[cluster.Host](w.Value)
	if err == nil {
		err = record.CheckHost(w.Key, is, true)
	}
	if err != nil {
		return err
	}
	if slices.ContainsFunc(is.Questions, commands) {
		return errors.New("it asks another host for a change; " + errShared.Error())
	}
	if was, _ := stored[cluster.Host](c, w.Key); was.Address == is.Address && slices.Equal(was.Keys, is.Keys) && was.Rotation == is.Rotation {
		return nil
	}
	return c.amongHosts(is)
}

// rotationLead is the maximum amount by which a worker's key rotation number may exceed the highest number in the store.
// A worker can legitimately be ahead after the store is restored from a backup. The limit exists because all hosts
// permanently adopt the highest number, and a huge number would prevent further rotations.
const rotationLead = 1 << 16

// amongHosts checks that the worker's host record does not copy another host's address or WireGuard key, and that its
// key rotation number is plausible.
func (c *commit) amongHosts(is *cluster.Host) error {
	rotation := 0
	for id, other := range listed[cluster.Host](c, hosts) {
		rotation = max(rotation, other.Rotation)
		sameKey := func(p cluster.Peer) bool {
			return slices.ContainsFunc(is.Keys, func(own cluster.Peer) bool { return own.Key == p.Key })
		}
		if id != c.ID && ((is.Address.IsValid() && is.Address == other.Address) || slices.ContainsFunc(other.Keys, sameKey)) {
			return fmt.Errorf("host %q has that address or WireGuard key", other.Name)
		}
	}
	if is.Rotation-rotationLead > rotation || is.Rotation < 0 {
		return errors.New("its count of key rotations is far from that of the other hosts")
	}
	return nil
}

// commands reports whether a request to other hosts might change their state. It returns true for every request except
// measurements, packet traces, and waits for all work or for one backend, which are known to be read-only.
func commands(q cluster.Request) bool {
	var harmless struct {
		Backend json.RawMessage `json:"backend"`
		Packet  json.RawMessage `json:"packet"`
		Wait    json.RawMessage `json:"wait"`
	}
	decoder := json.NewDecoder(bytes.NewReader(q.Text))
	decoder.DisallowUnknownFields()
	return decoder.Decode(&harmless) != nil
}

// admission checks a write to an admission record. A worker may delete or update only its own record. After an update,
// the record must hold the IP address that is stated in the worker's certificate.
func (c *commit) admission(id string, w remotestore.Write) error {
	if id != c.ID {
		return errForeign
	}
	if w.Delete {
		return nil
	}
	is, err := record.DecodeAdmission(w.Value)
	if err != nil {
		return err
	}
	was, found := stored[record.Admission](c, w.Key)
	if !found || is.ID != c.ID || !is.Worker || is.Address != c.Address || !bytes.Equal(is.KeySum, was.KeySum) {
		return errors.New("only its address and name may change")
	}
	return nil
}

func (c *commit) endpoint(_ string, w remotestore.Write) error {
	was, found := stored[cluster.RemoteEndpoint](c, w.Key)
	if found && was.Node != c.ID {
		return errForeign
	}
	if w.Delete {
		return nil
	}
	is, err := record.Decode[cluster.RemoteEndpoint](w.Value)
	if err != nil {
		return err
	}
	if is.Node != c.ID {
		return errForeign
	}
	// A service that is not Implied was created by a user, rather than automatically for its first backend. A worker
	// may not create such a service, but may update one that it received from a departing administrator host. The
	// update may not add aliases, because aliases are not reserved in the store.
	if is.Service && !is.Implied {
		aliases := is.Names[min(1, len(is.Names)):]
		if !was.Service || was.Implied || slices.ContainsFunc(aliases, func(alias string) bool { return !slices.Contains(was.Names, alias) }) {
			return errors.New("it is a service; " + errShared.Error())
		}
		if slices.ContainsFunc(cnm.FloatingAddresses(is.IngressPorts), func(a netip.Addr) bool { return !slices.Contains(cnm.FloatingAddresses(was.IngressPorts), a) }) {
			return errors.New("a worker cannot declare a floating address")
		}
	}
	return record.CheckEndpoint(&c.after, w.Key, is, &was)
}

// name checks a worker's write to a name claim, the record that reserves a name for an endpoint. A worker may claim a
// free name for its own endpoint, and release its own names.
func (c *commit) name(rest string, w remotestore.Write) error {
	network, _, _ := strings.Cut(rest, "/")
	prefix := endpoints + network + "/"
	if holder, found := stored[string](c, w.Key); found {
		if ep, found := stored[cluster.RemoteEndpoint](c, prefix+holder); found && ep.Node != c.ID {
			return errForeign
		}
	}
	if w.Delete {
		return nil
	}
	var id string
	if err := json.Unmarshal(w.Value, &id); err != nil {
		return err
	}
	ep, _ := stored[cluster.RemoteEndpoint](c, prefix+id)
	// The name must be for an endpoint that this worker owns, or that the same commit writes. The worker's permission
	// to write that endpoint is checked separately.
	if ep.Node != c.ID && !slices.ContainsFunc(c.writes, func(w remotestore.Write) bool { return w.Key == prefix+id && !w.Delete }) {
		return errors.New("the name is not for an endpoint of this host")
	}
	return nil
}

// perNetwork checks a write to a key that ends in NETWORK/HOST. A worker may write such a key only if HOST is its own
// ID.
func (c *commit) perNetwork(rest string, _ remotestore.Write) error {
	if _, host, _ := strings.Cut(rest, "/"); host != c.ID {
		return errForeign
	}
	return nil
}

// receipt checks a write to an acknowledgement, the record in which one host confirms that it has seen another host's
// endpoints. A worker may write its own acknowledgements, and delete the ones addressed to it.
func (c *commit) receipt(rest string, w remotestore.Write) error {
	_, hosts, _ := strings.Cut(rest, "/")
	if strings.Count(hosts, "/") > 1 {
		return errForeign
	}
	return c.answer(hosts, w)
}

// notice checks a write to a takeover notice, the record that tells a host that another host has taken over one of its
// services. A worker may only delete the notices that are addressed to it.
func (c *commit) notice(rest string, w remotestore.Write) error {
	if host, _, _ := strings.Cut(rest, "/"); host != c.ID || !w.Delete {
		return errShared
	}
	return nil
}

// answer checks a worker's write to a reply record; hosts use these records to answer each other's requests. A worker
// may write its own replies, and delete the replies sent to it.
func (c *commit) answer(rest string, w remotestore.Write) error {
	asker, host, _ := strings.Cut(rest, "/")
	host, _, _ = strings.Cut(host, "/") // the request's slot or serial number may follow
	if host != c.ID && (asker != c.ID || !w.Delete) {
		return errForeign
	}
	return nil
}

// holder checks a write to the record of a routed floating address's holder. A worker may make itself the holder of an
// address that its host record names, and may resign.
func (c *commit) holder(address string, w remotestore.Write) error {
	if w.Delete {
		return errShared
	}
	is, err := record.DecodeHolder(w.Value)
	if err != nil {
		return err
	}
	was, _ := stored[cnm.RouteHolder](c, w.Key)
	own, _ := stored[cluster.Host](c, hosts+c.ID)
	switch {
	case is.Host != c.ID && (is.Host != "" || was.Host != c.ID):
		return errForeign
	case !slices.ContainsFunc(own.Routed, func(a netip.Addr) bool { return a.String() == address }):
		return errors.New("its configuration does not name the address")
	}
	return nil
}
