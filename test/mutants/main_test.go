package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestMutantsApply notices at once if a change has outdated the list, which only a long run would show otherwise.
func TestMutantsApply(t *testing.T) {
	const root = "../.."
	for _, m := range mutants() {
		if _, err := m.apply(root); err != nil {
			t.Errorf("%s: %v", m.name, err)
		}
		files, _ := filepath.Glob(filepath.Join(root, m.test.dir, "*_test.go")) // the pattern is valid
		defines := func(file string) bool {
			text, err := os.ReadFile(file)
			return err == nil && strings.Contains(string(text), "\nfunc "+m.test.name+"(")
		}
		if !slices.ContainsFunc(files, defines) {
			t.Errorf("%s: there is no test %s; update test/mutants/list.go", m.name, m.test)
		}
	}
}

// TestOnlyItsOwnFailureIsACatch runs mutants of a small module.
func TestOnlyItsOwnFailureIsACatch(t *testing.T) {
	root := t.TempDir()
	for name, text := range map[string]string{
		"go.mod":   "module small\n",
		"small.go": "package small\nconst checked, unchecked = 1, 2\n",
		"small_test.go": `package small
			import "testing"
			func TestChecks(t *testing.T) { if checked != 1 { t.Error("it is", checked) } }
			func TestFails(t *testing.T) { t.Error("it is 7") }
			func TestSkips(t *testing.T) { t.Skip() }`,
	} {
		if err := os.WriteFile(filepath.Join(root, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	r := &runner{root: root, work: t.TempDir(), passes: make(map[testID]bool)}
	for _, c := range []struct{ from, to, test, want string }{
		{"1", "7", "TestChecks", ""},
		{"1", "8", "TestChecks", "must fail with"},
		{"2", "7", "TestChecks", "still passes"},
		{"1", "seven", "TestChecks", "does not compile"},
		{"3", "7", "TestChecks", "no longer applies"},
		{"checked", "other", "TestChecks", "no longer applies"},
		{"1", "7", "TestFails", "must pass without the fault"},
		{"1", "7", "TestSkips", "must pass without the fault"},
	} {
		err := r.try(mutant{file: "small.go", from: c.from, to: c.to, test: testID{".", c.test}, says: "it is 7"})
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s to %s, with %s: got %v, want %q", c.from, c.to, c.test, err, c.want)
		}
	}
}
