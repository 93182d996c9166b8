package importrules

import (
	"fmt"
	"go/ast"
	"slices"
	"testing"
)

// kernelChanges returns a sentence for each call of kernel.Host's Apply outside the core. The check has no types: it takes any method
// Apply with two arguments for that one. The exception, internal/engine/lost.go, closes the ports of an engine whose records are lost.
func kernelChanges(f file) (out []string) {
	if f.isTest() || f.name == "internal/engine/lost.go" || matchesAny([]string{"internal/core", "internal/kernel/...", "test/..."}, module+"/"+f.pkg) {
		return nil
	}
	ast.Inspect(f.syntax, func(n ast.Node) bool {
		if call, is := n.(*ast.CallExpr); is && len(call.Args) == 2 && selects(call.Fun, "Apply") {
			out = append(out, fmt.Sprintf("%s changes the kernel: describe parts, and have the core commit or keep them", f.set.Position(n.Pos())))
		}
		return true
	})
	return out
}

// foundSetters returns a sentence for each place outside the repair that sets a field Found, as cnm.Change has one.
func foundSetters(f file) (out []string) {
	if f.isTest() || f.name == "internal/core/repair.go" {
		return nil
	}
	ast.Inspect(f.syntax, func(n ast.Node) bool {
		sets := false
		switch n := n.(type) {
		case *ast.AssignStmt:
			sets = slices.ContainsFunc(n.Lhs, func(e ast.Expr) bool { return selects(e, "Found") })
		case *ast.KeyValueExpr:
			key, is := n.Key.(*ast.Ident)
			sets = is && key.Name == "Found"
		}
		if sets {
			out = append(out, fmt.Sprintf("%s sets Change.Found: only a repair replaces the state before a change", f.set.Position(n.Pos())))
		}
		return true
	})
	return out
}

func selects(e ast.Expr, name string) bool {
	selector, is := e.(*ast.SelectorExpr)
	return is && selector.Sel.Name == name
}

func TestOnlyTheCoreChangesTheKernel(t *testing.T) {
	for _, f := range tree(t) {
		for _, what := range append(kernelChanges(f), foundSetters(f)...) {
			t.Error(what)
		}
	}
}

func TestKernelChangesBite(t *testing.T) {
	for _, test := range []struct {
		pkg, name, statement string
		complaints           int
	}{
		{"internal/cluster/underlay", "a.go", "u.Host.Apply(ctx, changes)", 1},
		{"internal/engine", "a.go", "e.host.Apply(ctx, changes)", 1},
		{"internal/engine", "lost.go", "e.host.Apply(ctx, changes)", 0},
		{"internal/core", "a.go", "c.host.Apply(ctx, changes)", 0},
		{"cmd/internal/command", "a.go", "client.Apply(ctx, declared, dryRun)", 0},
		{"internal/feature/overlay", "a.go", "change.Repair, change.Found = true, before", 1},
		{"internal/core", "a.go", "commit(&cnm.Change{Found: before})", 1},
		{"internal/core", "repair.go", "change.Found = observed", 0},
		{"internal/feature/dns", "a.go", "observed := change.Found != nil", 0},
	} {
		f := parse(t, test.pkg, test.pkg+"/"+test.name, "package x\n\nfunc f() { "+test.statement+" }\n")
		if got := append(kernelChanges(f), foundSetters(f)...); len(got) != test.complaints {
			t.Errorf("%q in %s: %q, want %d complaints", test.statement, f.name, got, test.complaints)
		}
	}
}
