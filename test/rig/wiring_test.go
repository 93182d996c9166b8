package rig_test

import (
	"maps"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/test/rig"
)

const (
	internal    = "github.com/docker/libnetwork/internal/"
	managerPath = internal + "cluster/membership/manager"
)

// node is a struct type of a feature, a cluster package or the engine. An empty name stands for all types of the package: that is
// where a closure leads, whose variables reflection cannot see.
type node struct{ path, name string }

// wiring is the graph of which nodes hold which. Imports cannot show it, because function values and interfaces point against them.
type wiring struct {
	// holds has a field for each edge.
	holds map[node]map[node]string
	// callbacks counts the functions, and the methods of interfaces, that lead to another package, by field.
	callbacks map[string]int
	seen      map[[2]any]bool
}

func isWired(path string) bool {
	return strings.HasPrefix(path, internal+"feature/") || strings.HasPrefix(path, internal+"cluster/") || path == reflect.TypeFor[engine.Config]().PkgPath()
}

// targetOf returns the receiver's type for a method value, and the whole package for other functions.
func targetOf(v reflect.Value) node {
	name := runtime.FuncForPC(v.Pointer()).Name()
	name, _, _ = strings.Cut(name, "[")
	slash := strings.LastIndexByte(name, '/') + 1
	base, rest, _ := strings.Cut(name[slash:], ".")
	target := node{path: name[:slash] + base}
	receiver, _, _ := strings.Cut(rest, ".")
	if strings.HasSuffix(rest, "-fm") {
		target.name = strings.Trim(receiver, "(*)")
	}
	return target
}

func (w *wiring) link(from, to node, field string) {
	if w.holds[from] == nil {
		w.holds[from] = make(map[node]string)
	}
	w.holds[from][to] = field
}

func (w *wiring) count(holder node, path, field string, functions int) {
	if holder.path != "" && isWired(path) && path != holder.path {
		w.callbacks[field] = functions
	}
}

// walk follows a value that a node holds in a field.
func (w *wiring) walk(holder node, field string, v reflect.Value) {
	switch kind := v.Kind(); {
	case !v.IsValid() || v.IsZero():
	case kind == reflect.Func:
		w.count(holder, targetOf(v).path, field, 1)
		w.link(holder, targetOf(v), field)
	case kind == reflect.Interface:
		if target := reflect.Indirect(v.Elem()); target.IsValid() {
			w.count(holder, target.Type().PkgPath(), field, v.Type().NumMethod())
		}
		w.walk(holder, field, v.Elem())
	case kind == reflect.Pointer:
		if key := [2]any{holder, v.Pointer()}; !w.seen[key] {
			w.seen[key] = true
			w.walk(holder, field, v.Elem())
		}
	case kind == reflect.Slice || kind == reflect.Array || kind == reflect.Map:
		for _, element := range v.Seq2() {
			w.walk(holder, field, element)
		}
	case kind == reflect.String && isWired(v.Type().PkgPath()): // it holds nothing, but may be the receiver of a method value
		w.link(node{path: v.Type().PkgPath()}, node{v.Type().PkgPath(), v.Type().Name()}, field)
	case kind == reflect.Struct:
		w.walkStruct(holder, field, v)
	}
}

func (w *wiring) walkStruct(holder node, field string, v reflect.Value) {
	switch path := v.Type().PkgPath(); {
	case isWired(path):
		own := node{path, v.Type().Name()}
		w.link(holder, own, field)
		w.link(node{path: path}, own, "(any type of "+path+")")
		holder = own
	case path == internal+"core": // it dispatches to all features by design
		holder = node{}
	case path != "" && path != internal+"cluster": // a struct of the shared types belongs to its holder
		return
	}
	for i := range v.NumField() {
		w.walk(holder, v.Type().String()+"."+v.Type().Field(i).Name, v.Field(i))
	}
}

// route returns the fields that lead from one node to another, or nil.
func (w *wiring) route(from, to node, visited map[node]bool) []string {
	visited[from] = true
	for next, field := range w.holds[from] {
		if next == to {
			return []string{field}
		}
		if !visited[next] {
			if rest := w.route(next, to, visited); rest != nil {
				return append([]string{field}, rest...)
			}
		}
	}
	return nil
}

// cycles returns the cycles that involve more than one package.
func (w *wiring) cycles() (all [][]string) {
	for from, held := range w.holds {
		for to, field := range held {
			if back := w.route(to, from, make(map[node]bool)); from.path != to.path && back != nil {
				all = append(all, append([]string{field}, back...))
			}
		}
	}
	return all
}

// wiringOf creates a cluster of one host with NAT traversal and a container, and returns the wiring of that host's membership manager
// and engine.
func wiringOf(c *rig.Cluster) *wiring {
	c.NATTraversal = true
	h := c.AddHost()
	_, err := h.Membership().Create(c.T.Context(), httpapi.ClusterCreate{})
	must(c, err)
	populate(c, c.CreateNetwork("shop", true))
	c.Advance(time.Minute)
	w := &wiring{holds: make(map[node]map[node]string), callbacks: make(map[string]int), seen: make(map[[2]any]bool)}
	e, m := reflect.ValueOf(h.Engine), reflect.ValueOf(h.Membership())
	server := m.Elem().FieldByName("server").Elem() // the manager drops it when it stops
	h.Stop()                                        // nothing may write while the objects are read
	w.walk(node{}, "", m)
	w.walk(node{managerPath, "Manager"}, "manager.Manager.server", server)
	w.walk(node{managerPath, "clusterClient"}, "manager.Daemon.Engine", e)
	return w
}

func TestWiringHasNoCycle(t *testing.T) {
	const maxCallbacks = 25
	rig.RunDaemons(t, 0, func(c *rig.Cluster) {
		w, total := wiringOf(c), 0
		wanted := []node{{internal + "feature/gateway", "Feature"}, {internal + "cluster/ipam", "Ledger"}, {internal + "cluster/nat/paths", "Finder"}}
		for _, targets := range w.holds { // the receivers of method values
			wanted = slices.AppendSeq(wanted, maps.Keys(targets))
		}
		for _, held := range wanted {
			if isWired(held.path) && held.name != "" && w.holds[node{path: held.path}][held] == "" {
				c.T.Fatalf("the walk has missed %v", held)
			}
		}
		for _, fields := range w.cycles() {
			c.T.Errorf("these fields form a cycle: %q", fields)
		}
		for count := range maps.Values(w.callbacks) {
			total += count
		}
		c.T.Logf("%d callbacks: %v", total, w.callbacks)
		if total > maxCallbacks {
			c.T.Errorf("got %d callbacks, want at most %d", total, maxCallbacks)
		}
	})
}

func TestWiringCheckSeesFunctionValues(t *testing.T) {
	rig.RunDaemons(t, 0, func(c *rig.Cluster) {
		w := wiringOf(c)
		w.walk(node{internal + "cluster/store", "Table"}, "planted", reflect.ValueOf(new(engine.Engine).Close))
		if !slices.ContainsFunc(w.cycles(), func(fields []string) bool { return fields[0] == "planted" }) {
			c.T.Error("a method of the engine in the store's table is not reported as a cycle")
		}
	})
}
