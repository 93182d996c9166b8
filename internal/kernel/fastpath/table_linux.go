package fastpath

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/cilium/ebpf"
)

// Version is the name of the tc filters of both programs. It must be changed whenever one of them changes, so that a
// daemon replaces the programs of another release. A test enforces that.
const Version = "libnetwork-fastpath-3"

// Versions returns the names of the learner's filter under which [Open] can take over the maps, the current one first.
func Versions() []string { return []string{Version, "libnetwork-fastpath-2", "libnetwork-fastpath-1"} }

// FlowTime is how long a flow skips the firewall before one of its packets has to pass it again.
const FlowTime = time.Second

// Program is a loaded eBPF program.
type Program struct {
	FD int
	ID uint32
}

// Table holds the fast path's eBPF maps and programs for one host. It is not safe for concurrent use.
type Table struct {
	maps               Maps
	members            *ebpf.Map
	learner, forwarder program // the forwarder is zero until it is first needed
}

// Maps holds eBPF maps by name.
type Maps map[string]*ebpf.Map

// program is a loaded program, and the IDs of the maps that it refers to, in ascending order.
type program struct {
	*ebpf.Program
	id   ebpf.ProgramID
	maps []ebpf.MapID
}

func identify(p *ebpf.Program) (program, error) {
	info, err := p.Info()
	if err != nil {
		return program{}, errors.Join(fmt.Errorf("describe eBPF program: %w", err), p.Close())
	}
	id, _ := info.ID() // every kernel with the fast path reports both
	used, _ := info.MapIDs()
	slices.Sort(used)
	return program{p, id, used}, nil
}

func openProgram(id uint32) (program, error) {
	p, err := ebpf.NewProgramFromID(ebpf.ProgramID(id))
	if err != nil {
		return program{}, err
	}
	return identify(p)
}

// New creates a Table with empty maps, and loads its two eBPF programs. It needs CAP_BPF and CAP_NET_ADMIN in the
// initial user namespace.
func New() (*Table, error) {
	t := &Table{maps: make(Maps)}
	if err := t.Reload(); err != nil {
		t.Close()
		return nil, err
	}
	return t, nil
}

// Open opens the maps that an earlier process created. It finds them through the ID of that process's learner, which
// it keeps. If that is not of this [Version], the caller must call [Table.Reload]. Open needs CAP_SYS_ADMIN.
func Open(learnerID uint32) (*Table, error) {
	t := &Table{maps: make(Maps)}
	if err := t.open(learnerID); err != nil {
		t.Close()
		return nil, fmt.Errorf("open eBPF program %d: %w", learnerID, err)
	}
	return t, nil
}

func (t *Table) open(learnerID uint32) (err error) {
	if t.learner, err = openProgram(learnerID); err != nil {
		return err
	}
	for _, id := range t.learner.maps {
		m, err := ebpf.NewMapFromID(id)
		if err != nil {
			return err
		}
		info, err := m.Info()
		if err != nil {
			return errors.Join(err, m.Close())
		}
		t.maps[info.Name] = m
	}
	if t.members = t.maps[forwardMapDnetMembers]; t.members == nil {
		return errors.New("it has no member table")
	}
	return nil
}

// Reload replaces both programs with this release's. It keeps the maps, and creates those that are missing.
func (t *Table) Reload() error {
	if err := t.load(&t.learner, forwardProgDnetLearner); err != nil {
		return err
	}
	return t.load(&t.forwarder, forwardProgDnetForwarder)
}

// load replaces one program.
func (t *Table) load(into *program, name string) error {
	spec, err := loadForward()
	if err != nil {
		return err
	}
	loaded, err := loadSome(spec, t.maps, name)
	if err != nil {
		return err
	}
	defer loaded.Close()
	for name := range spec.Maps {
		if t.maps[name] == nil {
			t.maps[name] = loaded.DetachMap(name)
		}
	}
	t.members = t.maps[forwardMapDnetMembers]
	into.close()
	*into, err = identify(loaded.DetachProgram(name))
	return err
}

// Maps returns the table's maps, which stay open until Close.
func (t *Table) Maps() Maps { return maps.Clone(t.maps) }

// Learner returns the program for the tc egress hook of bridges and their ports. It records the UDP flows that the bridge
// delivers, and forwards the host's frames directly to the containers' ports.
func (t *Table) Learner() Program { return Program{t.learner.FD(), uint32(t.learner.id)} }

// Forwarder returns the eBPF program that redirects frames, to be attached to the tc ingress of bridge ports. The
// callback must return the ID of the program that is currently attached. Forwarder reuses that program if the program
// uses this Table's maps, and otherwise loads a new one.
func (t *Table) Forwarder(attached func() (id uint32, err error)) (Program, error) {
	if t.forwarder.id == 0 {
		id, err := attached()
		if err == nil && !t.Uses(id) {
			err = t.load(&t.forwarder, forwardProgDnetForwarder)
		}
		if err != nil {
			return Program{}, err
		}
	}
	return Program{t.forwarder.FD(), uint32(t.forwarder.id)}, nil
}

// Uses reports whether the forwarder program with the given ID uses this table's maps.
func (t *Table) Uses(forwarderID uint32) bool {
	if t.forwarder.id != 0 || forwarderID == 0 {
		return forwarderID != 0 && forwarderID == uint32(t.forwarder.id)
	}
	p, err := openProgram(forwarderID)
	if err != nil || !slices.Equal(p.maps, t.learner.maps) {
		p.close()
		return false
	}
	t.forwarder = p
	return true
}

// Put adds entries, or replaces those with the same keys. It returns unix.E2BIG if the table is full.
func (t *Table) Put(entries ...Entry) error {
	for _, e := range entries {
		key, value := e.encode()
		if err := t.members.Put(key, value); err != nil {
			return fmt.Errorf("update eBPF map: %w", err)
		}
	}
	return nil
}

// Find looks up the stored entry that has the same key as e, and reports whether there is one.
func (t *Table) Find(e Entry) (Entry, bool) {
	key, value := e.encode()
	err := t.members.Lookup(key, value)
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
		if err := t.members.Delete(key); err != nil && !errors.Is(err, ebpf.ErrKeyNotExist) {
			return fmt.Errorf("delete from eBPF map: %w", err)
		}
	}
	return nil
}

// All returns all entries of the BPF map of links and addresses that may use the fast path, grouped by link index.
func (t *Table) All() (map[int][]Entry, error) {
	out := make(map[int][]Entry)
	key, value := make([]byte, keySize), make([]byte, valueSize)
	rows := t.members.Iterate()
	for rows.Next(key, value) {
		e := decode(key, value)
		out[e.Link] = append(out[e.Link], e)
	}
	if err := rows.Err(); err != nil {
		return nil, fmt.Errorf("read eBPF map: %w", err)
	}
	return out, nil
}

// Close releases the descriptors. Attached programs keep running.
func (t *Table) Close() {
	for _, m := range t.maps {
		_ = m.Close() // closing a BPF descriptor reports no useful error
	}
	t.learner.close()
	t.forwarder.close()
}

func (p program) close() {
	_ = p.Close() // closing a BPF descriptor reports no useful error
}
