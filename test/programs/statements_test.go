package programs

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A reader takes the first half of "if a; b" for the test. So it may only set something that the condition reads.
func TestIfStartsWithWhatItTests(t *testing.T) {
	files := token.NewFileSet()
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() {
			if _, nested := os.Stat(path + "/go.mod"); (path != root && nested == nil) || entry.Name() == "testdata" || entry.Name() == "bin" {
				return filepath.SkipDir
			}
			return nil
		}
		if !strings.HasSuffix(path, ".go") {
			return nil
		}
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if s, ok := n.(*ast.IfStmt); ok && s.Init != nil && !feeds(s.Init, s.Cond) {
				t.Errorf("%s: the condition reads nothing that the statement before it sets; give that its own line", files.Position(s.Pos()))
			}
			return true
		})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// feeds reports whether a statement assigns to something that a condition mentions.
func feeds(statement ast.Stmt, condition ast.Expr) (found bool) {
	set := make(map[string]bool)
	switch s := statement.(type) {
	case *ast.AssignStmt:
		for _, target := range s.Lhs {
			set[types.ExprString(target)] = true
		}
	case *ast.IncDecStmt:
		set[types.ExprString(s.X)] = true
	}
	ast.Inspect(condition, func(n ast.Node) bool {
		if e, ok := n.(ast.Expr); ok && set[types.ExprString(e)] {
			found = true
		}
		return !found
	})
	return found
}
