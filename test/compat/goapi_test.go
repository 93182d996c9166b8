package compat

import (
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/docker/libnetwork"

var (
	notImportable = regexp.MustCompile(`(^|/)internal(/|$)|^(test|cmd|packaging)(/|$)`)
	typeReference = regexp.MustCompile(`<[\w./-]+>`)
)

// goAPI is the importable packages of one tree.
type goAPI []*types.Package

func shortPath(path string) string {
	if path == module {
		return "libnetwork"
	}
	return strings.TrimPrefix(path, module+"/")
}

func qualified(o types.Object) string { return shortPath(o.Pkg().Path()) + "." + o.Name() }

func goList(t *testing.T, dir string, args ...string) map[string]string {
	t.Helper()
	command := exec.Command("go", append([]string{"list"}, args...)...)
	command.Dir, command.Stderr, command.Env = dir, os.Stderr, append(os.Environ(), "GOOS=linux", "CGO_ENABLED=0")
	printed, err := command.Output()
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]string{}
	for line := range strings.Lines(string(printed)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		out[key] = value
	}
	return out
}

func loadAPI(t *testing.T, root string) (api goAPI) {
	t.Helper()
	var paths []string
	for path, dir := range goList(t, root, "-find", "-f", `{{if and .GoFiles (ne .Name "main")}}{{.ImportPath}} {{.Dir}}{{end}}`, "./...") {
		// Reading the directory makes go test drop its cached result when the package changes.
		if _, err := os.ReadDir(dir); err != nil {
			t.Fatal(err)
		}
		if !notImportable.MatchString(shortPath(path)) {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	// With the flags of the programs' build, the export data is already in the build cache.
	exports := goList(t, root, append([]string{"-trimpath", "-export", "-f", "{{.ImportPath}} {{.Export}}"}, paths...)...)
	from := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
	for _, path := range paths {
		p, err := from.Import(path)
		if err != nil {
			t.Fatal(err)
		}
		api = append(api, p)
	}
	return api
}

func (api goAPI) objects() (out []types.Object) {
	for _, p := range api {
		for _, name := range p.Scope().Names() {
			if token.IsExported(name) {
				out = append(out, p.Scope().Lookup(name))
			}
		}
	}
	return out
}

// spell writes a type without aliases and parameter names. Named types are in angle brackets.
func spell(t types.Type) string {
	list := func(tuple *types.Tuple) string {
		var out []string
		for v := range tuple.Variables() {
			out = append(out, spell(v.Type()))
		}
		return strings.Join(out, ", ")
	}
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		if t.Obj().Pkg() == nil {
			return t.Obj().Name()
		}
		out := "<" + qualified(t.Obj()) + ">"
		for argument := range t.TypeArgs().Types() {
			out += "[" + spell(argument) + "]"
		}
		return out
	case *types.Basic:
		return types.Typ[t.Kind()].Name()
	case *types.Pointer:
		return "*" + spell(t.Elem())
	case *types.Slice:
		return "[]" + spell(t.Elem())
	case *types.Map:
		return "map[" + spell(t.Key()) + "]" + spell(t.Elem())
	case *types.Chan:
		return map[types.ChanDir]string{types.SendRecv: "chan ", types.SendOnly: "chan<- ", types.RecvOnly: "<-chan "}[t.Dir()] + spell(t.Elem())
	case *types.Signature:
		parameters := list(t.Params())
		if t.Variadic() {
			parameters += "..."
		}
		return strings.TrimSuffix("func("+parameters+") ("+list(t.Results())+")", " ()")
	default:
		return strings.ReplaceAll(t.String(), "interface{}", "any")
	}
}

// declarations describes every exported name, field and method.
func (api goAPI) declarations() map[string]string {
	out := map[string]string{}
	for _, o := range api.objects() {
		switch name := qualified(o); o := o.(type) {
		case *types.Const:
			out[name] = "const " + spell(o.Type()) + " = " + o.Val().ExactString()
		case *types.Var:
			out[name] = "var " + spell(o.Type())
		case *types.Func:
			out[name] = spell(o.Type())
		case *types.TypeName:
			describeType(out, name, o.Type())
		}
	}
	return out
}

func describeType(out map[string]string, name string, t types.Type) {
	switch u := t.Underlying().(type) {
	case *types.Struct:
		out[name] = "struct"
		if types.Comparable(t) {
			out[name+":comparable"] = "yes"
		}
		describeFields(out, name, u)
	case *types.Interface:
		// One more method breaks every implementation outside this module.
		out[name], out[name+":methods"] = "interface", fmt.Sprint(u.NumMethods())
	default:
		out[name] = "type " + spell(u)
	}
	for _, receiver := range []types.Type{t, types.NewPointer(t)} {
		for method := range types.NewMethodSet(receiver).Methods() {
			if method.Obj().Exported() {
				out[name+"."+method.Obj().Name()] = spell(method.Type())
			}
		}
	}
}

func describeFields(out map[string]string, name string, s *types.Struct) {
	for field := range s.Fields() {
		if embedded, ok := field.Type().Underlying().(*types.Struct); ok && field.Embedded() {
			describeFields(out, name, embedded)
		}
	}
	for field := range s.Fields() { // second, because these hide promoted fields
		if field.Exported() {
			out[name+"."+field.Name()] = "field " + spell(field.Type())
		}
	}
}

// aliases maps each exported type name to the type that it stands for.
func (api goAPI) aliases() map[string]string {
	out := map[string]string{}
	for _, o := range api.objects() {
		if _, ok := o.(*types.TypeName); ok {
			out["<"+qualified(o)+">"] = spell(o.Type())
		}
	}
	return out
}

// recording returns the declarations in terms that a program can write: an internal type goes by its public alias,
// or is <_> if it has none.
func (api goAPI) recording() (lines []string) {
	aliases, public := api.aliases(), map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(aliases)) {
		public[aliases[name]] = name
	}
	for name, declaration := range api.declarations() {
		lines = append(lines, name+"\t"+typeReference.ReplaceAllStringFunc(declaration, func(reference string) string {
			dot := strings.LastIndex(reference, ".")
			if !notImportable.MatchString(reference[1:dot]) && token.IsExported(reference[dot+1:]) {
				return reference
			}
			if alias, ok := public[reference]; ok {
				return alias
			}
			return "<_>"
		}))
	}
	return lines
}

// breaks returns the recorded declarations that no longer hold. A type may move if an alias stays. deprecated lists the
// package-level names that the release has marked as such.
func (api goAPI) breaks(recorded, deprecated []string) (out []breakage) {
	aliases, declarations := api.aliases(), api.declarations()
	for _, line := range recorded {
		name, was, _ := strings.Cut(line, "\t")
		want := typeReference.ReplaceAllStringFunc(was, func(reference string) string {
			if target, ok := aliases[reference]; ok {
				return target
			}
			if slices.Contains(deprecated, strings.Trim(reference, "<>")) {
				return "<_>" // the loss of that alias is a break of its own
			}
			return reference
		})

		if got, ok := declarations[name]; !ok {
			out = append(out, breakage{name + " is missing, was " + was, api.namesOf(name, deprecated)})
		} else if got != want && !regexp.MustCompile("^"+strings.ReplaceAll(regexp.QuoteMeta(want), "<_>", "<[^>]+>")+"$").MatchString(got) {
			out = append(out, breakage{name + " is " + got + ", was " + was, api.namesOf(name, nil)})
		}
	}
	return out
}

// namesOf returns the ways to name a declaration such as "pkg.Type.Field". The package alone will do only if it is gone, or if
// the declaration was deprecated.
func (api goAPI) namesOf(declaration string, deprecated []string) []string {
	declaration, _, _ = strings.Cut(declaration, ":")
	pkg, rest, _ := strings.Cut(declaration, ".")
	name, member, isMember := strings.Cut(rest, ".")

	names := []string{pkg + "." + name, name}
	if isMember {
		names = append(names, declaration, rest, member)
	}

	exists := slices.ContainsFunc(api, func(p *types.Package) bool { return shortPath(p.Path()) == pkg })
	if !exists || slices.Contains(deprecated, pkg+"."+name) {
		names = append(names, pkg)
	}

	return names
}

// listDeprecated returns the package-level names that the source marks as deprecated, alone or with their group or package.
func (api goAPI) listDeprecated(t *testing.T, root string) (names []string) {
	isMarked := func(comment *ast.CommentGroup) bool { return strings.Contains(comment.Text(), "Deprecated: ") }

	for _, p := range api {
		sources, err := filepath.Glob(filepath.Join(root, strings.TrimPrefix(p.Path(), module), "*.go"))
		if err != nil {
			t.Fatal(err)
		}

		for _, source := range sources {
			file, err := parser.ParseFile(token.NewFileSet(), source, nil, parser.ParseComments)
			if err != nil {
				t.Fatal(err)
			}

			add := func(name *ast.Ident, comments ...*ast.CommentGroup) {
				if o := p.Scope().Lookup(name.Name); o != nil && o.Exported() && slices.ContainsFunc(append(comments, file.Doc), isMarked) {
					names = append(names, qualified(o))
				}
			}
			for _, declaration := range file.Decls {
				visitNames(declaration, add)
			}
		}
	}

	return names
}

// visitNames calls visit with each package-level name of a declaration, and the comments that apply to it.
func visitNames(declaration ast.Decl, visit func(*ast.Ident, ...*ast.CommentGroup)) {
	switch d := declaration.(type) {
	case *ast.FuncDecl:
		if d.Recv == nil {
			visit(d.Name, d.Doc)
		}
	case *ast.GenDecl:
		for _, spec := range d.Specs {
			switch spec := spec.(type) {
			case *ast.TypeSpec:
				visit(spec.Name, d.Doc, spec.Doc)
			case *ast.ValueSpec:
				for _, name := range spec.Names {
					visit(name, d.Doc, spec.Doc)
				}
			}
		}
	}
}

func TestGoAPI(t *testing.T) {
	if *record != "" {
		api := loadAPI(t, *source)
		interfaces.write(t, "go.txt", api.recording())
		interfaces.write(t, "deprecated.txt", api.listDeprecated(t, *source))
		return
	}
	reportUnannounced(t, loadAPI(t, "../..").breaks(interfaces.read(t, "go.txt"), interfaces.read(t, "deprecated.txt")))
}

func TestPackageNamesOnlyWhatIsGoneOrDeprecated(t *testing.T) {
	api := goAPI{types.NewPackage(module+"/kept", "kept")}

	for declaration, want := range map[string]bool{"gone.F": true, "kept.Old.Field": true, "kept.F": false, "kept.T:methods": false} {
		pkg, _, _ := strings.Cut(declaration, ".")
		if got := api.namesOf(declaration, []string{"kept.Old"}); slices.Contains(got, pkg) != want {
			t.Errorf("%s has the names %q; want its package among them: %t", declaration, got, want)
		}
	}
}

func TestGoAPIDetectsBreaks(t *testing.T) {
	compile := func(code string) goAPI {
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, "", "package p;"+code, 0)
		if err != nil {
			t.Fatal(err)
		}
		p, err := new(types.Config).Check(module+"/p", files, []*ast.File{file}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return goAPI{p}
	}
	for _, test := range []struct {
		was, is string
		breaks  int
	}{
		{"func F(a int) {}", "func F(b int) {}; func G() {}", 0},
		{"type T struct{ A int }; func F(T) {}", "type U struct{ A, B int }; type T = U; func F(U) {}", 0},
		{"type a int; func F(a) {}", "type b int; func F(b) {}", 0},
		{"func F() {}", "", 1},
		{"func F(...int) {}", "func F([]int) {}", 1},
		{"const C = 1", "const C = 2", 1},
		{"type T struct{ A int }", "type T struct{ A int; B []int }", 1},
		{"type e struct{ A int }; type T struct{ e }", "type T struct{}", 1},
		{"type I interface{ A() }", "type I interface{ A(); B() }", 1},
		{"type T int; func F(T) {}", "type T int; type U int; func F(U) {}", 1},
	} {
		if got := compile(test.is).breaks(compile(test.was).recording(), nil); len(got) != test.breaks {
			t.Errorf("from %q to %q: got %q, want %d breaks", test.was, test.is, got, test.breaks)
		}
	}
}
