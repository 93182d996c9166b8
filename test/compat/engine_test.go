package compat

import (
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestEngineShowsNoInternalType checks that package engine has types of its own. Its error kinds are the one alias, because
// they must equal those that the implementation and package client return.
func TestEngineShowsNoInternalType(t *testing.T) {
	const errorKind = "<internal/cnm.Kind>"
	api := slices.DeleteFunc(loadAPI(t, "../.."), func(p *types.Package) bool { return !strings.HasPrefix(shortPath(p.Path()), "engine") })

	declarations := api.declarations()
	if declarations["engine.Endpoint.Options"] == "" {
		t.Fatalf("package engine was not read: it has %d declarations", len(declarations))
	}

	for _, byName := range []map[string]string{declarations, api.aliases()} {
		for name, declaration := range byName {
			if strings.Contains(strings.ReplaceAll(declaration, errorKind, ""), "<internal/") {
				t.Errorf("%s has an internal type: %s", name, declaration)
			}
		}
	}
}

// TestCommonTasksHaveExamples checks that each row of the manual's table names an example that exists.
func TestCommonTasksHaveExamples(t *testing.T) {
	_, table, _ := strings.Cut(string(must(os.ReadFile("../../docs/library/engine.md"))), "## Common tasks")
	table, _, _ = strings.Cut(table, "\n## ")

	rows := regexp.MustCompile(`(?m)^\|.*`).FindAllString(table, -1)
	if len(rows) < 10 {
		t.Fatalf("the table has %d rows", len(rows))
	}

	link := regexp.MustCompile("\\[`(Example\\w*)`\\]\\((\\S+\\.go)\\)")
	for _, row := range rows[2:] {
		match := link.FindStringSubmatch(row)
		if match == nil {
			t.Errorf("no example: %s", row)
		} else if source := must(os.ReadFile(filepath.Join("../../docs/library", match[2]))); !strings.Contains(string(source), "func "+match[1]+"()") {
			t.Errorf("%s lacks %s", match[2], match[1])
		}
	}
}
