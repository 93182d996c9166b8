package fastpath

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"
)

const (
	// mostEntries is the capacity of the BPF map of links and addresses that may use the fast path. The map's buckets
	// take 1 MiB. If the map has no room for a link, that link's traffic takes the normal path.
	mostEntries = 1 << 16
	// mostFlows is the capacity of the UDP flow map, about 1 MiB. When it is full the least recently used flow is
	// evicted, and its next datagram goes through the bridge and firewall.
	mostFlows = 1 << 13
)

// Program is a loaded eBPF program.
type Program struct {
	FD int
	ID uint32
}

// Table holds the fast path's eBPF maps and programs for one host. It is not safe for concurrent use.
type Table struct {
	members, flows     int
	learner, forwarder Program // forwarder.ID is zero until that program is first needed
}

// New creates a Table with empty maps, and loads its two eBPF programs. It needs CAP_BPF and CAP_NET_ADMIN in the
// initial user namespace.
func New() (*Table, error) {
	t := &Table{members: -1, flows: -1, learner: Program{FD: -1}, forwarder: Program{FD: -1}}
	var err error
	if t.members, err = createMap("dnet_members", unix.BPF_MAP_TYPE_HASH, keySize, valueSize, mostEntries, unix.BPF_F_NO_PREALLOC); err == nil {
		t.flows, err = createMap("dnet_flows", unix.BPF_MAP_TYPE_LRU_HASH, flowSize, 8, mostFlows, 0)
	}
	if err == nil {
		t.learner, err = identify(load("dnet_learner", learner(t.members, t.flows)))
	}
	if err == nil {
		err = t.loadForwarder()
	}
	if err != nil {
		t.Close()
		return nil, err
	}
	return t, nil
}

// Open opens the fast path's eBPF maps that an earlier process of the same [Version] created. It finds them through
// learnerID, the ID of that process's program for recording UDP flows (see [Table.Learner]). It needs CAP_SYS_ADMIN.
func Open(learnerID uint32) (*Table, error) {
	t := &Table{members: -1, flows: -1, learner: Program{ID: learnerID}, forwarder: Program{FD: -1}}
	var maps [2]uint32
	var err error
	if t.learner.FD, err = begin(learnerID).call(unix.BPF_PROG_GET_FD_BY_ID); err == nil {
		_, maps, err = describe(t.learner.FD)
	}
	if err == nil {
		t.members, err = begin(maps[0]).call(unix.BPF_MAP_GET_FD_BY_ID)
	}
	if err == nil {
		t.flows, err = begin(maps[1]).call(unix.BPF_MAP_GET_FD_BY_ID)
	}
	if err != nil {
		t.Close()
		return nil, fmt.Errorf("open eBPF program %d: %w", learnerID, err)
	}
	return t, nil
}

func identify(fd int, err error) (Program, error) {
	if err != nil {
		return Program{FD: -1}, err
	}
	id, _, err := describe(fd)
	return Program{fd, id}, err
}

// Learner returns the program that records UDP flows, for the tc egress of bridge ports.
func (t *Table) Learner() Program { return t.learner }

// Forwarder returns the eBPF program that redirects frames, to be attached to the tc ingress of bridge ports. The
// callback must return the ID of the program that is currently attached. Forwarder reuses that program if the program
// uses this Table's maps, and otherwise loads a new one.
func (t *Table) Forwarder(attached func() (id uint32, err error)) (Program, error) {
	if t.forwarder.ID != 0 {
		return t.forwarder, nil
	}
	id, err := attached()
	if err == nil && !t.Uses(id) {
		err = t.loadForwarder()
	}
	return t.forwarder, err
}

func (t *Table) loadForwarder() (err error) {
	t.forwarder, err = identify(load("dnet_forwarder", forwarder(t.members, t.flows)))
	return err
}

// Uses reports whether the forwarder program with the given ID uses this table's maps.
func (t *Table) Uses(forwarderID uint32) bool {
	if t.forwarder.ID != 0 || forwarderID == 0 {
		return forwarderID != 0 && forwarderID == t.forwarder.ID
	}
	fd, err := begin(forwarderID).call(unix.BPF_PROG_GET_FD_BY_ID)
	if err != nil {
		return false
	}
	_, its, itsErr := describe(fd)
	if _, ours, err := describe(t.learner.FD); err != nil || itsErr != nil || its != ours {
		_ = unix.Close(fd) // nothing was written
		return false
	}
	t.forwarder = Program{fd, forwarderID}
	return true
}

// Put adds entries, or replaces those with the same keys. It returns unix.E2BIG if the table is full.
func (t *Table) Put(entries ...Entry) error {
	for _, e := range entries {
		key, value := e.encode()
		if err := onElement(unix.BPF_MAP_UPDATE_ELEM, t.members, key, value); err != nil {
			return fmt.Errorf("update eBPF map: %w", err)
		}
	}
	return nil
}

// Find looks up the stored entry that has the same key as e, and reports whether there is one.
func (t *Table) Find(e Entry) (Entry, bool) {
	key, value := e.encode()
	err := onElement(unix.BPF_MAP_LOOKUP_ELEM, t.members, key, value)
	return decode(key, value), err == nil
}

// Delete removes the entries from the BPF map of links and addresses that may use the fast path. It skips an entry
// whose key now belongs to a different link.
func (t *Table) Delete(entries ...Entry) error {
	for _, e := range entries {
		if found, there := t.Find(e); !there || found.Link != e.Link {
			continue
		}
		key, _ := e.encode()
		if err := onElement(unix.BPF_MAP_DELETE_ELEM, t.members, key, nil); err != nil && !errors.Is(err, unix.ENOENT) {
			return fmt.Errorf("delete from eBPF map: %w", err)
		}
	}
	return nil
}

// All returns all entries of the BPF map of links and addresses that may use the fast path, grouped by link index.
func (t *Table) All() (map[int][]Entry, error) {
	out := make(map[int][]Entry)
	var previous []byte
	for {
		key, value := make([]byte, keySize), make([]byte, valueSize)
		if err := onElement(unix.BPF_MAP_GET_NEXT_KEY, t.members, previous, key); errors.Is(err, unix.ENOENT) {
			return out, nil
		} else if err != nil {
			return nil, fmt.Errorf("read eBPF map: %w", err)
		}
		if onElement(unix.BPF_MAP_LOOKUP_ELEM, t.members, key, value) == nil {
			e := decode(key, value)
			out[e.Link] = append(out[e.Link], e)
		}
		previous = key
	}
}

// Close releases the descriptors. Attached programs keep running.
func (t *Table) Close() {
	for _, fd := range []int{t.members, t.flows, t.learner.FD, t.forwarder.FD} {
		if fd >= 0 {
			_ = unix.Close(fd) // closing a BPF descriptor reports no useful error
		}
	}
}
