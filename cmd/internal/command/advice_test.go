package command

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

var (
	// advisedInText matches a command in a message, up to the punctuation that ends it. The first group is set if prose may follow.
	advisedInText = regexp.MustCompile(`(?:^ +|: |"|(run ))dnet ([a-z][^;,"#()\n]*)`)
	// hasPort matches the Go expressions that yield a destination with a port.
	hasPort = regexp.MustCompile(`targetText\(|AddrPortFrom\(|\.asked\b`)
)

// advice is a command line of dnet in the source of doctor or why.
type advice struct {
	words []string
	// isPartial is true if the words may lack operands, or be followed by prose.
	isPartial bool
}

func textOf(e ast.Expr) string {
	literal, _ := e.(*ast.BasicLit)
	if literal == nil {
		return ""
	}
	text, _ := strconv.Unquote(literal.Value) // empty for a number
	return text
}

// sampleOf returns a value that an operand could have. function is searched for the definition of a variable.
func sampleOf(operand ast.Expr, function ast.Node) string {
	source := types.ExprString(operand)
	ast.Inspect(function, func(n ast.Node) bool {
		if a, is := n.(*ast.AssignStmt); is && types.ExprString(a.Lhs[0]) == types.ExprString(operand) {
			source += types.ExprString(a.Rhs[0])
		}
		return true
	})

	if hasPort.MatchString(source) {
		return "name:80"
	}
	return cmp.Or(textOf(operand), "name")
}

// readBuiltCommand returns the words of a chain of calls that begins with shellcmd.Line or shellcmd.New, or nil.
func readBuiltCommand(e ast.Expr, function ast.Node) []string {
	call, _ := e.(*ast.CallExpr)
	if call == nil {
		return nil
	}
	method, _ := call.Fun.(*ast.SelectorExpr)
	if method == nil {
		return nil
	}

	if name := types.ExprString(method); name == "shellcmd.Line" || name == "shellcmd.New" {
		words := strings.Fields(textOf(call.Args[0]))
		for _, operand := range call.Args[1:] {
			words = append(words, sampleOf(operand, function))
		}
		return words
	}

	words := readBuiltCommand(method.X, function)
	switch {
	case words == nil:
	case method.Sel.Name == "Flag":
		words = append(words, textOf(call.Args[0]), "1")
	case method.Sel.Name == "Switch":
		words = append(words, textOf(call.Args[0]))
	case method.Sel.Name == "Program":
		words = append(words, "--", "program")
	}
	return words
}

// findAdvice returns the commands of dnet in a declaration, by position.
func findAdvice(declaration ast.Decl) map[token.Pos][]advice {
	found := make(map[token.Pos][]advice)
	ast.Inspect(declaration, func(n ast.Node) bool {
		e, _ := n.(ast.Expr)
		if words := readBuiltCommand(e, declaration); len(words) > 0 && words[0] == "dnet" {
			found[n.Pos()] = []advice{{words: words[1:]}}
			return false
		}

		for _, match := range advisedInText.FindAllStringSubmatch(textOf(e), -1) {
			line := strings.NewReplacer("%d", "80", "PORT", "80").Replace(match[2])
			found[n.Pos()] = append(found[n.Pos()], advice{strings.Fields(line), match[1] != ""})
		}
		return true
	})
	return found
}

// parse returns the usage error that the command would give, or nil. A command without operands names what to look up.
func (a advice) parse() error {
	cmd, rest, err := Root(Options{Getenv: os.Getenv}).Find(a.words)
	if err != nil || cmd.DisableFlagParsing {
		return err
	}
	if !cmd.Runnable() || !cmd.HasParent() {
		return invalid("command", strings.Join(a.words, " "), "is unknown")
	}
	cmd.InitDefaultHelpFlag() // cobra adds it only when it runs the command
	if err := cmd.ParseFlags(rest); err != nil {
		return err
	}

	operands := cmd.Flags().Args()
	if a.isPartial || len(operands) == 0 {
		return nil
	}
	if err := cmd.ValidateArgs(operands); err != nil || cmd.Name() != "why" {
		return err
	}
	_, err = parseTarget(operands[1])
	return err
}

func TestAdviceOfDoctorAndWhyParses(t *testing.T) {
	files, count := token.NewFileSet(), 0
	for _, dir := range []string{"", "doctor", "why"} {
		paths, err := filepath.Glob(filepath.Join("../../../internal/diag", dir, "*.go"))
		if err != nil {
			t.Fatal(err)
		}

		for _, path := range paths {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}

			for _, declaration := range file.Decls {
				for at, all := range findAdvice(declaration) {
					for _, one := range all {
						count++
						if err := one.parse(); err != nil {
							t.Errorf("%s: dnet %s: %v", files.Position(at), strings.Join(one.words, " "), err)
						}
					}
				}
			}
		}
	}

	if count < 100 {
		t.Errorf("only %d commands were found", count)
	}
}
