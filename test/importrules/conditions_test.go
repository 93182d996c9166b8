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

func TestMixedConditions(t *testing.T) {
	for _, f := range tree(t) {
		if ast.IsGenerated(f.syntax) {
			continue
		}
		for _, at := range bareConjunctions(f) {
			t.Errorf("%s: put parentheses around a && beside ||", at)
		}
		if f.isTest() {
			continue
		}
		for _, at := range longConditions(f) {
			t.Errorf("%s: this condition mixes && and || in more than %d parts; name some of them", at, mostParts)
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

// mostParts is the maximum number of operands in a condition that mixes && and ||, outside tests.
const mostParts = 4

// operators counts the && and || that join the parts of a condition. A negation or a call is one part.
func operators(condition ast.Expr, counts map[token.Token]int) {
	if b, is := ast.Unparen(condition).(*ast.BinaryExpr); is && (b.Op == token.LAND || b.Op == token.LOR) {
		counts[b.Op]++
		operators(b.X, counts)
		operators(b.Y, counts)
	}
}

// longConditions returns the places where a mixed condition has more than mostParts.
func longConditions(f file) (found []token.Position) {
	ast.Inspect(f.syntax, func(n ast.Node) bool {
		condition, is := n.(*ast.BinaryExpr)
		if !is {
			return true
		}
		counts := make(map[token.Token]int)
		operators(condition, counts)
		long := len(counts) == 2 && counts[token.LAND]+counts[token.LOR]+1 > mostParts
		if long {
			found = append(found, f.set.Position(n.Pos()))
		}
		return !long
	})
	return found
}

func TestLongConditionsBite(t *testing.T) {
	for condition, want := range map[string]int{
		"(a && b) || (c && d)":            0,
		"a && b && c && d && e":           0,
		"(a && b) || (c && d) || e":       1,
		"(a && b) || c || d || e || f":    1,
		"g && f(a && (b || c || d || e))": 1,
	} {
		if got := longConditions(parse(t, "a", "a/a.go", "package a; var _ = "+condition)); len(got) != want {
			t.Errorf("%s: found %v, want %d", condition, got, want)
		}
	}
}
