package importrules

import (
	"fmt"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// composeDir has the packages of dnet compose.
const composeDir = "cmd/dnet-compose/internal"

// readComposeOrder returns the packages of dnet compose in the order of the table in design.md.
func readComposeOrder(t *testing.T) []string {
	t.Helper()

	page, err := os.ReadFile("../../docs/internals/design.md")
	if err != nil {
		t.Fatal(err)
	}

	_, section, _ := strings.Cut(string(page), "\n## A deployment\n")
	section, _, _ = strings.Cut(section, "\n#")

	var order []string
	for _, row := range regexp.MustCompile("(?m)^\\|[^|]*\\| `(\\w+)` \\|").FindAllStringSubmatch(section, -1) {
		order = append(order, row[1])
	}

	return order
}

// brokenComposeOrder returns a sentence if a file of dnet compose is in a package that the order lacks, and one for each
// import of a later package.
func brokenComposeOrder(f file, order []string) (out []string) {
	if path.Dir(f.pkg) != composeDir || f.isTest() || slices.Contains(suites, f.pkg) {
		return nil
	}

	position := slices.Index(order, path.Base(f.pkg))
	if position < 0 {
		return []string{f.pkg + " is not in the table of design.md"}
	}

	for _, imported := range f.imports {
		if path.Dir(relative(imported)) == composeDir && !slices.Contains(order[:position], path.Base(imported)) {
			out = append(out, fmt.Sprintf("%s imports %s, which comes later in the table of design.md", f.name, path.Base(imported)))
		}
	}

	return out
}

func TestComposePackagesImportOnlyEarlierOnes(t *testing.T) {
	order := readComposeOrder(t)

	sources := map[string]int{}
	for _, f := range tree(t) {
		for _, what := range brokenComposeOrder(f, order) {
			t.Error(what)
		}
		if path.Dir(f.pkg) == composeDir && !f.isTest() {
			sources[path.Base(f.pkg)]++
		}
	}

	const maxSources = 32
	for _, name := range order {
		if sources[name] == 0 || sources[name] > maxSources {
			t.Errorf("package %s has %d source files, want 1 to %d", name, sources[name], maxSources)
		}
	}
}

func TestComposeOrderBites(t *testing.T) {
	order := []string{"project", "survey", "planner"}

	for _, test := range []struct {
		pkg, imported string
		complaints    int
	}{{"survey", "project", 0}, {"survey", "planner", 1}, {"survey", "unlisted", 1}, {"unlisted", "project", 1}} {
		pkg := composeDir + "/" + test.pkg
		f := parse(t, pkg, pkg+"/a.go", fmt.Sprintf("package x\n\nimport %q\n", module+"/"+composeDir+"/"+test.imported))

		if got := brokenComposeOrder(f, order); len(got) != test.complaints {
			t.Errorf("%s imports %s: %q, want %d complaints", test.pkg, test.imported, got, test.complaints)
		}
	}
}
