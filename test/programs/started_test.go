package programs

import (
	"go/ast"
	"go/token"
	"go/types"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"mvdan.cc/sh/v3/syntax"
)

// started has programs with a place in the tree where each is started.
type started struct {
	t  *testing.T
	at map[string]string
}

// launchers start the program that their arguments name after options.
var launchers = []string{"nsenter", "unshare", "env", "chroot", "nice", "timeout", "setsid", "taskset", "sudo", "exec", "xargs"}

var shellOption = regexp.MustCompile(`^-[a-z]*c$`)

// command notes what a command line starts, if that is found in PATH or is where packages have their
// programs. Other paths are those of files that the project or a test makes.
func (s started) command(where string, words []string) {
	if len(words) == 0 || strings.Contains(words[0], unknown) {
		return
	}
	folder, name := path.Split(words[0])
	if s.at[name] == "" && slices.Contains([]string{"", "/bin/", "/sbin/", "/usr/bin/", "/usr/sbin/"}, folder) {
		s.at[name] = where
	}
	rest := words[1:]
	for i, word := range rest {
		switch {
		case word == "--":
			s.command(where, rest[i+1:])
			return
		case isShell(name) && shellOption.MatchString(word) && i+1 < len(rest):
			s.script(where, rest[i+1])
			return
		case slices.Contains(launchers, name) && !strings.HasPrefix(word, "-") && !strings.ContainsAny(word, "=0123456789"):
			s.command(where, rest[i:])
			return
		}
	}
}

// script notes what a shell script starts, besides its own functions.
func (s started) script(where, text string) {
	parsed, err := syntax.NewParser().Parse(strings.NewReader(strings.ReplaceAll(text, unknown, "$unknown")), where)
	if err != nil {
		s.t.Errorf("%s: cannot read this shell script: %v", where, err)
		return
	}
	functions := make(map[string]bool)
	var lines [][]string
	syntax.Walk(parsed, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.FuncDecl:
			functions[n.Name.Value] = true
		case *syntax.CallExpr:
			var words []string
			for _, word := range n.Args {
				words = append(words, literal(word))
			}
			lines = append(lines, words)
		}
		return true
	})
	for _, words := range lines {
		if len(words) > 0 && !functions[words[0]] {
			s.command(where, words)
		}
	}
}

// literal returns a word without its quotes, with unknown for what the shell puts in.
func literal(word *syntax.Word) string {
	var out strings.Builder
	var add func([]syntax.WordPart)
	add = func(parts []syntax.WordPart) {
		for _, part := range parts {
			switch part := part.(type) {
			case *syntax.Lit:
				out.WriteString(part.Value)
			case *syntax.SglQuoted:
				out.WriteString(part.Value)
			case *syntax.DblQuoted:
				add(part.Parts)
			default:
				out.WriteString(unknown)
			}
		}
	}
	add(word.Parts)
	return out.String()
}

// follower finds what Go code starts with package os/exec, and with functions that pass their
// parameters to it.
type follower struct {
	*source
	started
	// seen has the parameters that were followed: as scripts below true, as programs below false.
	seen map[bool]map[parameter]bool
}

// goCode notes what tests and their helpers start.
func (s started) goCode(code *source) {
	f := &follower{source: code, started: s, seen: map[bool]map[parameter]bool{false: {}, true: {}}}
	for _, file := range code.files {
		ast.Inspect(file, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok {
				return true
			}
			switch types.ExprString(call.Fun) {
			case "exec.Command", "exec.LookPath":
				f.words(f.flat(call.Args, call.Ellipsis))
			case "exec.CommandContext":
				f.words(f.flat(call.Args[1:], call.Ellipsis))
			}
			return true
		})
	}
}

// counts reports whether code is for tests only. The library itself works without the programs that it
// looks for.
func (s *source) counts(e ast.Expr) (where string, ok bool) {
	at := s.set.Position(e.Pos())
	name := filepath.ToSlash(at.Filename)
	return at.String(), strings.HasSuffix(name, "_test.go") || strings.Contains(name, "/test/") || strings.Contains(name, "/kerneltest/")
}

// from follows a parameter to the calls of its function.
func (f *follower) from(p parameter, script bool) {
	if f.seen[script][p] {
		return
	}
	f.seen[script][p] = true
	for _, call := range f.calls[p.function] {
		if p.index >= len(call.Args) {
			continue
		}
		if !script && !p.each {
			f.words(f.flat(call.Args[p.index:], call.Ellipsis))
			continue
		}
		arguments := call.Args[p.index : p.index+1]
		if p.each {
			arguments = call.Args[p.index:]
		}
		for _, argument := range arguments {
			if script {
				f.text(argument)
			} else {
				f.words([]ast.Expr{argument})
			}
		}
	}
}

// flat returns the single words of arguments, as far as lists are written out.
func (f *follower) flat(arguments []ast.Expr, ellipsis token.Pos) []ast.Expr {
	if !ellipsis.IsValid() {
		return arguments
	}
	last := len(arguments) - 1
	out := slices.Clone(arguments[:last])
	switch e := arguments[last].(type) {
	case *ast.CompositeLit:
		return append(out, e.Elts...)
	case *ast.CallExpr:
		if name, ok := e.Fun.(*ast.Ident); ok && name.Name == "append" {
			out = append(out, f.flat(e.Args[:1], e.Pos())...)
			return append(out, f.flat(e.Args[1:], e.Ellipsis)...)
		}
	}
	return append(out, arguments[last])
}

// words follows a command line.
func (f *follower) words(words []ast.Expr) {
	if len(words) == 0 {
		return
	}
	var rest []string
	for i, word := range words[1:] {
		texts, _ := f.texts(value{expr: word})
		rest = append(rest, texts[0])
		if i > 0 && shellOption.MatchString(rest[i-1]) && slices.ContainsFunc(words[:i], f.isShell) {
			f.text(word)
		}
	}
	names, from := f.texts(value{expr: words[0]})
	for _, name := range names {
		if where, ok := f.counts(words[0]); ok {
			f.command(where, append(strings.Fields(name), rest...))
		}
	}
	for _, p := range from {
		if !p.within {
			f.from(p, false)
		}
	}
}

// text follows a shell script.
func (f *follower) text(e ast.Expr) {
	texts, from := f.texts(value{expr: e})
	for _, text := range texts {
		if where, ok := f.counts(e); ok {
			f.script(where, text)
		}
	}
	for _, p := range from {
		if !p.argument {
			p.within = false
			f.from(p, true)
		}
	}
}

func (f *follower) isShell(e ast.Expr) bool {
	texts, _ := f.texts(value{expr: e})
	return isShell(texts[0])
}

func isShell(program string) bool { return path.Base(program) == "sh" || path.Base(program) == "bash" }
