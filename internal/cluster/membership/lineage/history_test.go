package lineage

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/record"
	"github.com/docker/libnetwork/internal/cnm"
)

// store models one copy of the data. Its methods return the copy after one more write.
type store struct {
	revision int64
	history  Entry
	entries  map[string]Entry
	// writes lists the numbers of all writes that led to this state, and last maps each item to the write that last changed it. They are
	// the test's ground truth, which a real store does not have.
	writes   []int
	last     map[string]int
	policies map[string]cnm.Policy
	services map[string]bool
	// born has the write that created each service.
	born map[string]int
}

func newStore() store {
	s := store{revision: 1, entries: map[string]Entry{}, last: map[string]int{}, policies: map[string]cnm.Policy{}, services: map[string]bool{}, born: map[string]int{}}
	return s.start(0).policy(0, "", false)
}

func (s store) next(write int) store {
	s.entries, s.last, s.policies, s.services = maps.Clone(s.entries), maps.Clone(s.last), maps.Clone(s.policies), maps.Clone(s.services)
	s.revision, s.writes = s.revision+1, append(slices.Clone(s.writes), write)
	return s
}

func (s store) put(key string, value any) {
	text, _ := json.Marshal(value)
	created := s.entries[key].Created
	if created == 0 {
		created = s.revision
	}
	s.entries[key] = Entry{key, text, created, s.revision}
}

func (s store) read() History { return DecodeHistory(s.history.Value, s.history.Changed, s.revision) }

func (s store) start(write int) store {
	value := s.read().Begin(Run{ID: fmt.Sprint(write), Newest: s.content().Newest()})
	s = s.next(write)
	s.history = Entry{Value: value, Changed: s.revision}
	return s
}

func (s store) restore(write int) store {
	backup := s.read()
	s = s.next(write)
	s.history, s.revision = Entry{Value: Succession{Backup: &backup, Newest: s.content().Newest()}.Begin(History{Revision: 1}, Run{ID: fmt.Sprint(write)}), Changed: 2}, 3
	for key, e := range s.entries {
		s.entries[key] = Entry{key, e.Value, 3, 3}
	}
	s.put(RestoredKey, "")
	return s
}

func (s store) policy(write int, name string, keep bool) store {
	s = s.next(write)
	if _, has := s.policies[name]; keep || has {
		s.last["policy "+name+".app"] = write
	}
	delete(s.policies, name)
	if keep {
		s.policies[name] = cnm.Policy{Name: name, Created: time.Unix(int64(write), 0), To: map[string]string{"write": fmt.Sprint(write)}}
	}
	s.put(record.Networks+"n", cnm.Network{Schema: 1, ID: "n", Name: "app", Policies: slices.Collect(maps.Values(s.policies))})
	return s
}

func (s store) service(write int, name string, keep bool) store {
	s = s.next(write)
	if keep || s.services[name] {
		s.last["service "+name+".app"] = write
	}
	if !s.services[name] {
		s.born = maps.Clone(s.born)
		s.born[name] = write
	}
	s.services[name] = keep
	if keep {
		s.put(record.Endpoints+"n/"+name, cluster.RemoteEndpoint{
			Schema: 1, NetworkID: "n", Name: name, Service: true, Names: []string{fmt.Sprint(write)},
			Declared: cnm.Declaration{Created: time.Unix(int64(s.born[name]), 0)},
		})
	} else {
		delete(s.entries, record.Endpoints+"n/"+name)
	}
	return s
}

func (s store) content() *Content {
	return Dump{History: s.read(), Entries: slices.Collect(maps.Values(s.entries))}.Content()
}

func (s store) within(o store) bool {
	return len(s.writes) <= len(o.writes) && slices.Equal(s.writes, o.writes[:len(s.writes)])
}

// generateStores returns every state that a cluster has had, through writes, reverts and restores.
func generateStores(t *rapid.T) []store {
	all := []store{newStore()}
	for write := range rapid.IntRange(1, 25).Draw(t, "writes") {
		s, name, keep := all[write], rapid.SampledFrom([]string{"a", "b"}).Draw(t, "name"), rapid.IntRange(0, 2).Draw(t, "keep") > 0
		switch rapid.IntRange(0, 7).Draw(t, "kind") {
		case 0:
			s = rapid.SampledFrom(all).Draw(t, "reverted to").start(write + 1)
		case 1:
			s = rapid.SampledFrom(all).Draw(t, "backup").restore(write + 1)
		case 2, 3, 4:
			s = s.policy(write+1, name, keep)
		default:
			s = s.service(write+1, name, keep)
		}
		all = append(all, s)
	}
	return all
}

func TestForkedIffEachHasWritesOfItsOwn(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		all := generateStores(t)
		for _, a := range all {
			for _, b := range all {
				if want := !a.within(b) && !b.within(a); Forked(a.read(), b.read()) != want {
					t.Fatalf("writes %v and %v: want forked %t for %+v and %+v", a.writes, b.writes, want, a.read(), b.read())
				}
			}
		}
	})
}

// Lacks must report nothing for a copy that is merely older. For a forked copy, it must report every item that the copy has changed and
// that now differs, and no item that is the same on both sides.
func TestLacksNamesEveryChangeOfAFork(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		all := generateStores(t)
		current := all[len(all)-1]
		inForce := current.content()
		for _, kept := range all {
			content := kept.content()
			got := inForce.Lacks(content, time.Unix(int64(slices.Max(kept.writes)), 0), true)
			if kept.within(current) && len(got) > 0 {
				t.Fatalf("the older copy %v reports %q", kept.writes, got)
			}
			for _, name := range got {
				// A falsely reported removal is dangerous: an operator who repeated it would delete an active policy.
				if item, removal := strings.CutPrefix(name, "the removal of "); removal && (kept.last[item] == 0 || slices.Contains(current.writes, kept.last[item])) {
					t.Fatalf("copy %v reports %s to %v, but has not removed it since the fork", kept.writes, name, current.writes)
				}
				if name = strings.TrimPrefix(name, "the removal of "); content.items[name].value == inForce.items[name].value {
					t.Fatalf("copy %v reports %s, which is the same in %v", kept.writes, name, current.writes)
				}
			}
			for name, write := range kept.last {
				there, has := content.items[name]
				if slices.Contains(current.writes, write) || there.value == inForce.items[name].value {
					continue
				}
				if !has && !slices.Contains(kept.writes, current.last[name]) { // the cluster has set it since, on purpose
					continue
				} else if !has {
					name = "the removal of " + name
				}
				if !slices.Contains(got, name) {
					t.Fatalf("copy %v reports %q to %v, and not %s of write %d", kept.writes, got, current.writes, name, write)
				}
			}
		}
	})
}

// Histories without a shared run cannot be compared. They do not count as forked, and Lacks reports every difference.
func TestHistoriesTooFarApart(t *testing.T) {
	old := newStore().service(1, "a", true)
	current := old.service(2, "a", false)
	if got := current.content().Lacks(old.content(), time.Time{}, false); !slices.Equal(got, []string{"service a.app"}) {
		t.Errorf("beside an older release, the copy reports %q", got)
	}
	for write := range 2 * maxRuns {
		current = current.start(3 + write)
	}
	got := current.content().Lacks(old.content(), time.Time{}, true)
	if runs := len(current.read().Runs); runs != maxRuns || Forked(old.read(), current.read()) || !slices.Equal(got, []string{"service a.app"}) {
		t.Errorf("with %d runs: forked %t, and the copy reports %q", runs, Forked(old.read(), current.read()), got)
	}
}
