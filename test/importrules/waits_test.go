package importrules

import (
	"cmp"
	"go/ast"
	"go/token"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

const (
	// generousLimit equals kerneltest.Limit outside the guest VM. A timeout for something that must happen should be at least this long.
	generousLimit = 30 * time.Second
	// longestSilence is the longest that a test may wait for something that must not happen, or for one attempt of a polling
	// loop. A wait between this and generousLimit is reported as too short, because it would fail on a busy machine.
	longestSilence = 1500 * time.Millisecond
)

// allowedShortWaits lists the exceptions: for each file, the number of durations that look like a too short wait, but are
// not.
var allowedShortWaits = map[string]int{
	// These durations are test data, or pass in virtual time.
	"cmd/dnet-compose/internal/deploy/jobs_test.go": 1,
	"client/example_test.go":                        1,
	"config/option_test.go":                         2,
	"internal/swarm/networkdb/partition_test.go":    3,
	"internal/swarm/networkdb/scale_test.go":        2,
	"internal/swarm/networkdb/state_test.go":        1,
	// These are timeouts for a call that is meant to hang.
	"internal/drivers/remote/remote_test.go": 1,
	"internal/ipams/remote/remote_test.go":   1,
	// These limit one attempt of several.
	"internal/kernel/firewalld/real_linux_test.go": 1,
	"test/bridge/matrix_linux_test.go":             1,
	"test/cni/matrix_cluster_linux_test.go":        1,
	"test/dnet/ingress_linux_test.go":              1,
	"test/overlay/one_interface_linux_test.go":     1,
	// These say how long a fault lasts, or how long nothing may happen.
	"test/cni/matrix_services_linux_test.go": 2,
	"test/docker/dns_linux_test.go":          1,
	"test/flowcache/conntrack_linux_test.go": 1,
	"test/networkdb/scenario_linux_test.go":  2,
	// These must be short, because a timer of another program or of the kernel would hide the fault after a longer wait.
	"test/fixture/dns_linux.go":                  1,
	"test/overlay/overlay_attacks_linux_test.go": 1,
	// Tests that run only in "make long".
	"test/dnet/records_linux_test.go":     1,
	"test/dnet/removed_linux_test.go":     1,
	"test/dnet/socket_linux_test.go":      2,
	"test/docker/changes_linux_test.go":   1,
	"test/docker/path_load_linux_test.go": 1,
	"test/docker/swarm_linux_test.go":     1,
	"test/docker/worker_linux_test.go":    1,
}

// outsideMakeTest lists the packages that are exempt from the check for short timeouts. Their tests either use virtual time, or wait in real
// time only in longer runs such as "make long", not in "make test".
var outsideMakeTest = []string{
	"test/rig/...", "test/simulation", "test/bench", "test/faults", "test/gossip", "test/guest/...", "test/histories", "test/parity",
	"test/systemd", "test/compose", "test/plugins/...", "packaging/...", "internal/datastore/consul", "internal/datastore/zookeeper",
}

// constants holds the constants that are in scope in a function: its own, and its package's.
type constants struct{ local, ofPackage map[string]ast.Expr }

func (c constants) named(name string) ast.Expr { return cmp.Or(c.local[name], c.ofPackage[name]) }

// constantsIn returns the constants that are declared anywhere in the nodes.
func constantsIn(nodes ...ast.Node) map[string]ast.Expr {
	out := make(map[string]ast.Expr)
	for _, node := range nodes {
		for n := range ast.Preorder(node) {
			declaration, is := n.(*ast.GenDecl)
			if !is || declaration.Tok != token.CONST {
				continue
			}
			for _, spec := range declaration.Specs {
				for i, value := range spec.(*ast.ValueSpec).Values {
					out[spec.(*ast.ValueSpec).Names[i].Name] = value
				}
			}
		}
	}
	return out
}

// value evaluates a product of numbers, constants and units of package time. It returns 0 for any other expression.
func (c constants) value(e ast.Expr) time.Duration {
	switch e := e.(type) {
	case *ast.BasicLit:
		number, _ := strconv.Atoi(e.Value) // 0 for a string
		return time.Duration(number)
	case *ast.Ident:
		if declared := c.named(e.Name); declared != nil {
			return c.value(declared)
		}
	case *ast.SelectorExpr:
		return map[string]time.Duration{"Millisecond": time.Millisecond, "Second": time.Second, "Minute": time.Minute}[e.Sel.Name]
	case *ast.BinaryExpr:
		if e.Op == token.MUL {
			return c.value(e.X) * c.value(e.Y)
		}
	}
	return 0
}

// hasUnit reports whether an expression includes a unit of package time, and so is a duration rather than a plain number.
func (c constants) hasUnit(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.Ident:
		return c.named(e.Name) != nil && c.hasUnit(c.named(e.Name))
	case *ast.BinaryExpr:
		return c.hasUnit(e.X) || c.hasUnit(e.Y)
	}
	_, is := e.(*ast.SelectorExpr)
	return is
}

// between reports whether an expression is a constant duration above least, and below the generous limit.
func (c constants) between(least time.Duration, e ast.Expr) bool {
	return c.hasUnit(e) && c.value(e) > least && c.value(e) < generousLimit
}

// calledName returns the name of the function or method that a node calls, if it is a call.
func calledName(n ast.Node) string {
	call, is := n.(*ast.CallExpr)
	if !is {
		return ""
	}
	switch function := call.Fun.(type) {
	case *ast.Ident:
		return function.Name
	case *ast.SelectorExpr:
		return function.Sel.Name
	}
	return ""
}

// failsTest reports whether one of the statements fails the test.
func failsTest(body []ast.Stmt) bool {
	return slices.ContainsFunc(body, func(s ast.Stmt) bool {
		statement, is := s.(*ast.ExprStmt)
		return is && slices.Contains([]string{"Fatal", "Fatalf", "Error", "Errorf"}, calledName(statement.X))
	})
}

// impatient returns the durations in a node that are too short as a timeout for something that must happen.
func (c constants) impatient(n ast.Node) (out []ast.Expr) {
	add := func(least time.Duration, candidates ...ast.Expr) {
		out = append(out, slices.DeleteFunc(slices.Clone(candidates), func(e ast.Expr) bool { return !c.between(least, e) })...)
	}
	switch n := n.(type) {
	case *ast.CallExpr:
		if calledName(n) != "Sleep" { // TestNoNewSleeps has those
			add(longestSilence, n.Args...)
		}
	case *ast.KeyValueExpr:
		if key, is := n.Key.(*ast.Ident); is && (key.Name == "ReadHeaderTimeout" || key.Name == "CallTimeout") {
			add(0, n.Value)
		}
	case *ast.CommClause:
		if n.Comm == nil || !failsTest(n.Body) {
			break
		}
		for inner := range ast.Preorder(n.Comm) {
			if call := timeCall(inner, "After"); call != nil {
				add(0, call.Args...)
			}
		}
	case *ast.IfStmt:
		if !failsTest(n.Body.List) {
			break
		}
		for inner := range ast.Preorder(n.Cond) {
			comparison, is := inner.(*ast.BinaryExpr)
			switch {
			case !is:
			case comparison.Op == token.GTR, comparison.Op == token.GEQ: // time.Since(start) > time.Second
				add(0, comparison.Y)
			case comparison.Op == token.NEQ && n.Init != nil: // _, err := kerneltest.Ask(..., time.Second); err != nil
				add(0, networkLimits(n.Init)...)
			}
		}
	}
	return out
}

// networkLimits returns the last argument of each call that waits for an answer from the network.
func networkLimits(s ast.Stmt) (out []ast.Expr) {
	for n := range ast.Preorder(s) {
		if slices.Contains([]string{"Ask", "PingWithin", "DialTimeout"}, calledName(n)) {
			arguments := n.(*ast.CallExpr).Args
			out = append(out, arguments[max(0, len(arguments)-1):]...)
		}
	}
	return out
}

// isExempt reports whether a declaration is a benchmark, or a test that calls NeedLong and so runs only in "make long".
func isExempt(d ast.Decl) bool {
	function, is := d.(*ast.FuncDecl)
	if is && strings.HasPrefix(function.Name.Name, "Benchmark") {
		return true
	}
	return is && slices.ContainsFunc(slices.Collect(ast.Preorder(d)), func(n ast.Node) bool { return calledName(n) == "NeedLong" })
}

// shortWaits returns the positions of the timeouts in a file that are too short. ofPackage holds the constants of the file's package.
func shortWaits(f file, ofPackage map[string]ast.Expr) (out []string) {
	isSupport := strings.HasPrefix(f.pkg, "test/fixture")
	if (!f.isTest() && !isSupport) || strings.Contains(f.name, "bench") || slices.Contains(f.imports, module+"/internal/util/faketime") {
		return nil
	}
	for _, declaration := range slices.DeleteFunc(slices.Clone(f.syntax.Decls), isExempt) {
		known := constants{constantsIn(declaration), ofPackage}
		for n := range ast.Preorder(declaration) {
			for _, duration := range known.impatient(n) {
				out = append(out, f.set.Position(duration.Pos()).String())
			}
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

func TestWaitsAreGenerous(t *testing.T) {
	files, declared := tree(t), make(map[string][]ast.Node)
	for _, f := range files {
		for _, d := range f.syntax.Decls {
			if _, is := d.(*ast.GenDecl); is && (f.isTest() || strings.HasPrefix(f.pkg, "test/")) {
				declared[f.pkg] = append(declared[f.pkg], d)
			}
		}
	}
	ofPackage := make(map[string]map[string]ast.Expr)
	for pkg, nodes := range declared {
		ofPackage[pkg] = constantsIn(nodes...)
	}
	unused := maps.Clone(allowedShortWaits)
	for _, f := range files {
		if matchesAny(outsideMakeTest, module+"/"+f.pkg) {
			continue
		}
		found := shortWaits(f, ofPackage[f.pkg])
		if len(found) > allowedShortWaits[f.name] {
			t.Errorf("%s may have %d waits below kerneltest.Limit. Use that limit for anything that must happen, a benchmark for speed, "+
				"and faketime for a timeout of the product:\n%s", f.name, allowedShortWaits[f.name], strings.Join(found, "\n"))
		}
		if len(found) >= allowedShortWaits[f.name] {
			delete(unused, f.name)
		}
	}
	for name := range unused {
		t.Errorf("%s has fewer short waits now: lower its count in allowedShortWaits", name)
	}
}

func TestWaitsBite(t *testing.T) {
	for source, want := range map[string]int{
		`const healing = 5 * time.Second; func TestA() { h.agree(healing) }`:                      1,
		`func TestA() { const limit = 20 * time.Second; for range kerneltest.Poll(limit) {} }`:    1,
		`func TestA() { conn.SetDeadline(time.Now().Add(10 * time.Second)) }`:                     1,
		`func TestA() { select { case <-done: case <-time.After(time.Second): t.Fatal() } }`:      1,
		`func TestA() { if time.Since(start) > 100*time.Millisecond { t.Error() } }`:              1,
		`func TestA() { if _, err := kerneltest.Ask(a, time.Second); err != nil { t.Fatal() } }`:  1,
		`func TestA() { if _, err := kerneltest.Ask(a, time.Second); err == nil { t.Fatal() } }`:  0,
		`func TestA() { select { case <-done: t.Fatal(); case <-time.After(time.Second): } }`:     0,
		`func TestA() { if time.Since(start) < time.Second { t.Error() } }`:                       0,
		`func TestA() { h.agree(kerneltest.Limit); h.agree(time.Minute); send(5000000000) }`:      0,
		`func TestA() { kerneltest.NeedLong(t); h.agree(5 * time.Second) }`:                       0,
		`func BenchmarkA() { h.agree(5 * time.Second) }`:                                          0,
		`import "` + module + `/internal/util/faketime"; func TestA() { agree(5 * time.Second) }`: 0,
	} {
		f := parse(t, "a", "a/a_test.go", "package a; "+source)
		if got := shortWaits(f, constantsIn(f.syntax)); len(got) != want {
			t.Errorf("%s: %d short waits, want %d", source, len(got), want)
		}
	}
}
