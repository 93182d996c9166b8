package programs

import (
	"go/ast"
	"go/build"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// unknown stands in a text for what only the running program knows.
const unknown = "\x00"

// verb is what fmt.Sprintf replaces.
var verb = regexp.MustCompile(`%[a-z]`)

// source is Go code with what its variables and parameters are given. Objects are known by the
// place of their declaration, since a package that is checked with and without its tests has two
// of each.
type source struct {
	folder, module string
	set            *token.FileSet
	info           types.Info
	files          map[string]*ast.File
	packages       map[string]*types.Package
	values         map[token.Pos][]value
	calls          map[token.Pos][]*ast.CallExpr
	parameters     map[token.Pos]parameter
}

// value is an expression that a variable is given, or, with each, the elements of one.
type value struct {
	expr ast.Expr
	each bool
}

// parameter is a parameter's function and place. With each, the elements of a variadic one are
// meant, one by one; with within, it is not what a text begins with. With argument, no shell
// command can start where it stands.
type parameter struct {
	function               token.Pos
	index                  int
	each, within, argument bool
}

// load reads all packages of a module, as they are on Linux.
func load(t *testing.T, folder, module string) *source {
	t.Helper()
	s := &source{
		folder: folder, module: module, set: token.NewFileSet(), files: make(map[string]*ast.File), packages: make(map[string]*types.Package),
		info:   types.Info{Types: make(map[ast.Expr]types.TypeAndValue), Defs: make(map[*ast.Ident]types.Object), Uses: make(map[*ast.Ident]types.Object)},
		values: make(map[token.Pos][]value), calls: make(map[token.Pos][]*ast.CallExpr), parameters: make(map[token.Pos]parameter),
	}
	err := filepath.WalkDir(folder, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() {
			return err
		}
		if strings.HasPrefix(entry.Name(), ".git") || entry.Name() == "testdata" {
			return fs.SkipDir
		}
		listed, err := build.ImportDir(name, 0)
		if err != nil {
			return nil //nolint:nilerr // a folder without Go files
		}
		relative, err := filepath.Rel(folder, name)
		if err != nil {
			return err
		}
		pkg := path.Join(module, filepath.ToSlash(relative))
		s.check(pkg, name, listed.GoFiles, listed.TestGoFiles)
		s.check(pkg+"_test", name, listed.XTestGoFiles)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range s.files {
		ast.Inspect(file, s.note)
	}
	return s
}

// check finds out what the identifiers of files mean. What it cannot know has no type, which is
// no matter here.
func (s *source) check(pkg, folder string, names ...[]string) *types.Package {
	var files []*ast.File
	for _, name := range slices.Concat(names...) {
		name = filepath.Join(folder, name)
		if s.files[name] == nil {
			s.files[name], _ = parser.ParseFile(s.set, name, nil, parser.SkipObjectResolution)
		}
		files = append(files, s.files[name])
	}
	out, _ := (&types.Config{Importer: s, Error: func(error) {}}).Check(pkg, s.set, files, &s.info)
	return out
}

// Import returns a package, for the type checker. Those of other modules are empty.
func (s *source) Import(name string) (*types.Package, error) {
	if s.packages[name] == nil {
		s.packages[name] = types.NewPackage(name, path.Base(name))
		s.packages[name].MarkComplete()
		if inside, ok := strings.CutPrefix(name+"/", s.module+"/"); ok {
			folder := filepath.Join(s.folder, inside)
			if listed, err := build.ImportDir(folder, 0); err == nil {
				s.packages[name] = s.check(name, folder, listed.GoFiles)
			}
		}
	}
	return s.packages[name], nil
}

// object returns where an expression's variable, field or function is declared.
func (s *source) object(e ast.Expr) token.Pos {
	if selector, ok := e.(*ast.SelectorExpr); ok {
		e = selector.Sel
	}
	name, ok := e.(*ast.Ident)
	if !ok {
		return token.NoPos
	}
	if defined := s.info.Defs[name]; defined != nil {
		return defined.Pos()
	}
	if used := s.info.Uses[name]; used != nil {
		return used.Pos()
	}
	return token.NoPos
}

// note notes what a node gives to variables, fields and parameters.
func (s *source) note(n ast.Node) bool {
	give := func(to ast.Expr, v value) {
		if at := s.object(to); at.IsValid() {
			s.values[at] = append(s.values[at], v)
		}
		if function, ok := v.expr.(*ast.FuncLit); ok {
			s.noteParameters(s.object(to), function.Type)
		}
	}
	switch n := n.(type) {
	case *ast.FuncDecl:
		s.noteParameters(n.Name.Pos(), n.Type)
	case *ast.CallExpr:
		at := s.object(n.Fun)
		s.calls[at] = append(s.calls[at], n)
	case *ast.AssignStmt:
		for i, to := range n.Lhs {
			give(to, value{expr: n.Rhs[min(i, len(n.Rhs)-1)]})
		}
	case *ast.ValueSpec:
		for i, to := range n.Names {
			if i < len(n.Values) {
				give(to, value{expr: n.Values[i]})
			}
		}
	case *ast.RangeStmt:
		if n.Value != nil {
			give(n.Value, value{expr: n.X, each: true})
		}
	case *ast.CompositeLit:
		of := s.info.Types[n].Type
		for i, element := range n.Elts {
			if pair, ok := element.(*ast.KeyValueExpr); ok {
				give(pair.Key, value{expr: pair.Value})
			} else if of != nil {
				if fields, ok := of.Underlying().(*types.Struct); ok && i < fields.NumFields() {
					at := fields.Field(i).Pos()
					s.values[at] = append(s.values[at], value{expr: element})
				}
			}
		}
	}
	return true
}

func (s *source) noteParameters(function token.Pos, of *ast.FuncType) {
	index := 0
	for _, field := range of.Params.List {
		for _, name := range field.Names {
			s.parameters[name.Pos()] = parameter{function: function, index: index}
			index++
		}
	}
}

var separator = regexp.MustCompile(`(^|[\n;&|(\x00]|exec)\s*$`)

// beforeCommand reports whether a shell command can start after the text.
func beforeCommand(text string) bool {
	lastLine := text[strings.LastIndexByte(text, '\n')+1:]
	return separator.MatchString(text) && strings.Count(lastLine, "'")%2 == 0
}

// texts returns what a string may be, or the first string of a list, with unknown for parts that
// are not in the source; and the parameters that it may come from.
func (s *source) texts(v value, seen ...token.Pos) (out []string, from []parameter) {
	if known := s.info.Types[v.expr].Value; known != nil && known.Kind() == constant.String {
		return []string{constant.StringVal(known)}, nil
	}
	add := func(v value) {
		texts, parameters := s.texts(v, seen...)
		out, from = append(out, texts...), append(from, parameters...)
	}
	switch e := v.expr.(type) {
	case *ast.ParenExpr:
		add(value{e.X, v.each})
	case *ast.IndexExpr:
		add(value{e.X, v.each})
	case *ast.SliceExpr:
		add(value{e.X, v.each})
	case *ast.BinaryExpr:
		left, fromLeft := s.texts(value{expr: e.X}, seen...)
		right, fromRight := s.texts(value{expr: e.Y}, seen...)
		for _, l := range left {
			for _, r := range right {
				out = append(out, l+r)
			}
		}
		for i := range fromRight {
			fromRight[i].within = true
			fromRight[i].argument = fromRight[i].argument || !slices.ContainsFunc(left, beforeCommand)
		}
		from = slices.Concat(fromLeft, fromRight)
	case *ast.CompositeLit:
		for i, element := range e.Elts {
			if pair, ok := element.(*ast.KeyValueExpr); ok {
				element = pair.Value
			}
			if i == 0 || v.each {
				add(value{expr: element})
			}
		}
	case *ast.CallExpr:
		// What comes out of these begins with what goes in.
		name := types.ExprString(e.Fun)
		if len(e.Args) > 0 && (strings.HasPrefix(name, "strings.") || name == "fmt.Sprintf" || name == "append") {
			add(value{e.Args[0], v.each})
		}
		for i := range out {
			out[i] = verb.ReplaceAllString(out[i], unknown)
		}
	case *ast.Ident, *ast.SelectorExpr:
		at := s.object(e)
		if p, ok := s.parameters[at]; ok {
			p.each = v.each
			from = append(from, p)
		}
		if at.IsValid() && !slices.Contains(seen, at) {
			seen = append(seen, at)
			for _, given := range s.values[at] {
				if _, ok := s.counts(given.expr); ok {
					add(value{given.expr, v.each || given.each})
				}
			}
		}
	}
	if len(out) == 0 {
		out = []string{unknown}
	}
	return out, from
}
