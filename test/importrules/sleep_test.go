package importrules

import (
	"go/ast"
	"maps"
	"slices"
	"strings"
	"testing"
)

// allowedSleeps counts the fixed sleeps that tests have, by file. They pace a load or a fault, let an age pass, or leave a window in
// which nothing may happen. Do not add one to wait for an event: use kerneltest.Poll or faketime.
var allowedSleeps = map[string]int{
	"cmd/internal/web/web_test.go":                            1,
	"internal/datastore/bolt/bolt_test.go":                    1,
	"internal/datastore/etcd/cluster_linux_test.go":           4,
	"internal/httpserver/slow_linux_test.go":                  1,
	"internal/kernel/filelock/filelock_linux_test.go":         1,
	"internal/kernel/life_linux_test.go":                      1,
	"internal/swarm/networkdb/lan_test.go":                    2,
	"internal/swarm/networkdb/loopback_linux_test.go":         1,
	"internal/swarm/networkdb/partition_test.go":              3,
	"internal/swarm/networkdb/scale_test.go":                  3,
	"internal/runtimes/docker/server/adversity_linux_test.go": 1,
	"internal/runtimes/docker/server/orphans_linux_test.go":   1,
	"internal/portmap/proxy/flood_test.go":                    1,
	"internal/portmap/proxy/udp_test.go":                      1,
	"internal/dns/resolver/forward_test.go":                   1,
	"internal/legacy/setkey/setkey_test.go":                   1,
	"test/attacks/attacks_linux_test.go":                      1,
	"test/attacks/router_linux_test.go":                       1,
	"test/cni/adversity_linux_test.go":                        1,
	"test/cni/load_linux_test.go":                             1,
	"test/cni/matrix_linux_test.go":                           1,
	"test/deploy/harm_linux_test.go":                          1,
	"test/egress/allow_list_bench_linux_test.go":              1,
	"test/dnet/apply_linux_test.go":                           1,
	"test/dnet/cluster_linux_test.go":                         1,
	"test/dnet/encrypted_linux_test.go":                       1,
	"test/dnet/flowcache_linux_test.go":                       1,
	"test/flowcache/conntrack_linux_test.go":                  2,
	"test/dnet/ingress_linux_test.go":                         2,
	"test/dnet/limits_bench_linux_test.go":                    1,
	"test/dnet/rest_bench_linux_test.go":                      3,
	"test/dnet/recover_linux_test.go":                         2,
	"test/dnet/restart_linux_test.go":                         1,
	"test/dnet/scale_bench_linux_test.go":                     3,
	"test/dns/upstream_linux_test.go":                         1,
	"test/docker/engine_linux_test.go":                        2,
	"test/docker/harness_linux_test.go":                       1,
	"test/docker/mesh_linux_test.go":                          1,
	"test/fixture/testhost/slots_linux_test.go":               1,
	"test/hook/trouble_linux_test.go":                         2,
	"test/hosts/traffic_linux_test.go":                        2,
	"test/networkdb/scenario_linux_test.go":                   3,
	"test/rig/disable_test.go":                                1,
	"test/scenario/programs_linux_test.go":                    1,
}

// fixedSleeps counts the calls of time.Sleep in a file of tests. It leaves out polling loops, waits for a point in time,
// benchmarks and files that use virtual time.
func fixedSleeps(f file) (count int) {
	if !f.isTest() || slices.Contains(f.imports, module+"/internal/util/faketime") {
		return 0
	}
	ast.Inspect(f.syntax, func(n ast.Node) bool {
		if function, is := n.(*ast.FuncDecl); (is && strings.HasPrefix(function.Name.Name, "Benchmark")) || polls(n) {
			return false
		}
		if call := timeCall(n, "Sleep"); call != nil && timeCall(call.Args[0], "Until") == nil {
			count++
		}
		return true
	})
	return count
}

// polls reports whether the node is a loop that ends on a condition, rather than after a number of rounds.
func polls(n ast.Node) (ends bool) {
	switch loop := n.(type) {
	case *ast.ForStmt:
		if _, counts := loop.Post.(*ast.IncDecStmt); !counts {
			return true
		}
	case *ast.RangeStmt:
	default:
		return false
	}
	ast.Inspect(n, func(n ast.Node) bool {
		switch n.(type) {
		case *ast.ReturnStmt, *ast.BranchStmt:
			ends = true
		case *ast.FuncLit:
			return false
		}
		return true
	})
	return ends
}

// timeCall returns the node if it calls the named function of package time.
func timeCall(n ast.Node, name string) *ast.CallExpr {
	if call, is := n.(*ast.CallExpr); is {
		if function, is := call.Fun.(*ast.SelectorExpr); is && function.Sel.Name == name {
			if pkg, is := function.X.(*ast.Ident); is && pkg.Name == "time" {
				return call
			}
		}
	}
	return nil
}

func TestNoNewSleeps(t *testing.T) {
	found := make(map[string]int)
	for _, f := range tree(t) {
		if found[f.name] = fixedSleeps(f); found[f.name] > allowedSleeps[f.name] {
			t.Errorf("%s has %d fixed sleeps, and may have %d: wait for a condition with kerneltest.Poll, or use faketime", f.name, found[f.name], allowedSleeps[f.name])
		}
	}
	for _, name := range slices.Sorted(maps.Keys(allowedSleeps)) {
		if found[name] < allowedSleeps[name] {
			t.Errorf("%s has only %d fixed sleeps: lower its count in allowedSleeps", name, found[name])
		}
	}
}

func TestSleepsBite(t *testing.T) {
	for source, want := range map[string]int{
		`func TestA() { start(); time.Sleep(1); check() }`:                               1,
		`func TestA() { go func() { time.Sleep(1) }() }`:                                 1,
		`func TestA() { for range 3 { start(); time.Sleep(1) } }`:                        1,
		`func TestA() { for i := 0; i < 3; i++ { time.Sleep(1) } }`:                      1,
		`func TestA() { for !ready() { time.Sleep(1) } }`:                                0,
		`func TestA() { for range 3 { if ok { break }; time.Sleep(1) } }`:                0,
		`func TestA() { time.Sleep(time.Until(expiry)) }`:                                0,
		`func BenchmarkA() { time.Sleep(1) }`:                                            0,
		`import "` + module + `/internal/util/faketime"; func TestA() { time.Sleep(1) }`: 0,
	} {
		if got := fixedSleeps(parse(t, "a", "a/a_test.go", "package a; "+source)); got != want {
			t.Errorf("%s: %d fixed sleeps, want %d", source, got, want)
		}
	}
}
