package importrules

import (
	"go/ast"
	"go/token"
	"testing"
)

// bareConjunctions returns the places where a && without parentheses is an operand of ||.
func bareConjunctions(f file) (found []token.Position) {
	ast.Inspect(f.syntax, func(n ast.Node) bool {
		if or, is := n.(*ast.BinaryExpr); is && or.Op == token.LOR {
			for _, operand := range []ast.Expr{or.X, or.Y} {
				if and, is := operand.(*ast.BinaryExpr); is && and.Op == token.LAND {
					found = append(found, f.set.Position(and.Pos()))
				}
			}
		}
		return true
	})
	return found
}

func TestMixedConditionsHaveParentheses(t *testing.T) {
	for _, f := range tree(t) {
		if ast.IsGenerated(f.syntax) {
			continue
		}
		for _, at := range bareConjunctions(f) {
			t.Errorf("%s: put parentheses around a && beside ||", at)
		}
	}
}

func TestParenthesesBite(t *testing.T) {
	for condition, want := range map[string]int{
		"a && b || c":           1,
		"a && b || c || d && e": 2,
		"f(a || b && c)":        1,
		"(a && b) || c":         0,
		"a && (b || c)":         0,
	} {
		if got := bareConjunctions(parse(t, "a", "a/a.go", "package a; var _ = "+condition)); len(got) != want {
			t.Errorf("%s: found %v, want %d", condition, got, want)
		}
	}
}
