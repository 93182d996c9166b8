package doctor

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write the table of docs/operations/doctor.md")

// written checks that the text after the marker begin in a documentation page equals table. With -update, it rewrites that text.
func written(t *testing.T, page, begin, table string) {
	t.Helper()
	content, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	head, rest, found := strings.Cut(string(content), begin)
	if !found {
		t.Fatalf("%s: has no line %q", page, begin)
	}
	if *update {
		if err := os.WriteFile(page, []byte(head+begin+table), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if rest != table {
		t.Errorf("%s is not what the code has; go test ./internal/diag/doctor -run %s -update. Want:\n%s", page, t.Name(), table)
	}
}

func TestChecksAreDocumented(t *testing.T) {
	var table strings.Builder
	table.WriteString("\n| check | when all is well |\n|---|---|\n")
	for _, c := range new(examination).checks() {
		fmt.Fprintf(&table, "| `%s` | %s |\n", c.name, c.fine)
	}
	written(t, "../../../docs/operations/doctor.md", "<!-- What follows is written by TestChecksAreDocumented with -update. -->\n", table.String())
}
