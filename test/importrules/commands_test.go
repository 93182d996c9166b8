package importrules

import (
	"go/ast"
	"go/token"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// hole stands for a variable in the text of an expression.
const hole = "\x00"

var (
	// textVerb matches the verbs of package fmt that can print a name.
	textVerb = regexp.MustCompile(`%(\[\d+\])?[sqv]`)
	// holeInCommand matches a variable in a dnet command, or in flags that are appended to one. Punctuation ends a command.
	holeInCommand = regexp.MustCompile(`(\bdnet [a-z]+|^ --[a-z-]+)( [^\s;,:#"()` + "`" + `]+)* [^\s;,:"()]*` + hole)
)

// template returns the text of a string or a concatenation, with a hole for each variable and verb.
func template(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		text, _ := strconv.Unquote(e.Value) // a number has no text
		return textVerb.ReplaceAllString(text, hole)
	case *ast.BinaryExpr:
		if e.Op == token.ADD {
			return template(e.X) + template(e.Y)
		}
	}
	return hole
}

// unquotedCommands returns the dnet commands that a file builds from variables without package shellcmd.
func unquotedCommands(f file) (out []string) {
	ast.Inspect(f.syntax, func(n ast.Node) bool {
		if e, is := n.(ast.Expr); is {
			if found := holeInCommand.FindString(template(e)); found != "" && !strings.HasPrefix(found, "dnet networks") {
				out = append(out, strings.ReplaceAll(found, hole, "..."))
				return false
			}
		}
		return true
	})
	return out
}

// joinLine prints "dnet cluster join" with the daemon's own address and a token. Scripts split that line at spaces, so an IPv6
// address in it must stay unquoted.
const joinLine = "cmd/internal/command/cluster_join.go"

func TestPrintedCommandsAreQuoted(t *testing.T) {
	for _, f := range tree(t) {
		if f.isTest() || matchesAny([]string{"test/..."}, module+"/"+f.pkg) || f.name == joinLine {
			continue
		}
		for _, command := range unquotedCommands(f) {
			t.Errorf("%s puts a variable into %q: build the command with package shellcmd", f.name, command)
		}
	}
}

func TestPrintedCommandsBite(t *testing.T) {
	for source, want := range map[string]int{
		`"run: dnet cluster rm " + name`:                        1,
		`fmt.Sprintf("dnet exec %q -- ss", name)`:               1,
		`"(dnet ps --filter network=" + name + ")"`:             1,
		`" --to " + selector`:                                   1,
		`warn("dnet repair --controller "+id, "%s", id)`:        1,
		`"run: " + shellcmd.Line("dnet cluster rm", name)`:      0,
		`fmt.Sprintf("run dnet repair; %q is damaged", name)`:   0,
		`fmt.Sprintf("run: dnet run --publish %d:80", port)`:    0,
		`fmt.Sprintf("%q: see dnet doctor, or %s", name, more)`: 0,
	} {
		if got := unquotedCommands(parse(t, "a", "a/a.go", "package a; var _ = "+source)); len(got) != want {
			t.Errorf("%s: found %q, want %d", source, got, want)
		}
	}
}
