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

// breaks returns the recorded declarations that no longer hold. A type may move if an alias stays.
func (api goAPI) breaks(recorded []string) (out []string) {
	aliases, declarations := api.aliases(), api.declarations()
	for _, line := range recorded {
		name, was, _ := strings.Cut(line, "\t")
		want := typeReference.ReplaceAllStringFunc(was, func(reference string) string {
			if target, ok := aliases[reference]; ok {
				return target
			}
			// Package netstate is a break of its own. Fields of its types must still exist.
			return strings.Replace(reference, "<netstate.", "<internal/netstate.", 1)
		})
		if got, ok := declarations[name]; !ok {
			out = append(out, name+" is missing, was "+was)
		} else if got != want && !regexp.MustCompile("^"+strings.ReplaceAll(regexp.QuoteMeta(want), "<_>", "<[^>]+>")+"$").MatchString(got) {
			out = append(out, name+" is "+got+", was "+was)
		}
	}
	return out
}

func TestGoAPI(t *testing.T) {
	if *record != "" {
		release(*record).write(t, "go.txt", loadAPI(t, *source).recording())
		return
	}
	api := loadAPI(t, "../..")
	forEachRelease(t, func(t *testing.T, r release) { r.report(t, "go", api.breaks(r.read(t, "go.txt"))) })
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
		if got := compile(test.is).breaks(compile(test.was).recording()); len(got) != test.breaks {
			t.Errorf("from %q to %q: got %q, want %d breaks", test.was, test.is, got, test.breaks)
		}
	}
}
