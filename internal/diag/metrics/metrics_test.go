package metrics

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

var update = flag.Bool("update", false, "write the table of docs/operations/monitoring.md")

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
		t.Errorf("%s is not what the code has; go test ./internal/diag/metrics -run %s -update. Want:\n%s", page, t.Name(), table)
	}
}

func TestMetricsAreDocumented(t *testing.T) {
	kinds := map[prometheus.ValueType]string{gauge: "gauge", counter: "counter", histogramKind: "histogram"}
	var table strings.Builder
	table.WriteString("\n| metric | type | labels | what |\n|---|---|---|---|\n")
	for _, m := range metrics(false) {
		labels := ""
		if len(m.labels) > 0 {
			labels = "`" + strings.Join(m.labels, "`, `") + "`"
		}
		fmt.Fprintf(&table, "| `%s` | %s | %s | %s |\n", m.name, kinds[m.kind], labels, m.help)
	}
	written(t, "../../../docs/operations/monitoring.md", "<!-- What follows is written by TestMetricsAreDocumented with -update. -->\n", table.String())
}

func TestTotalsNeverFall(t *testing.T) {
	totals := newTotals()
	want := func(n uint64) {
		t.Helper()
		if got := totals.sums["bytes"+separator+"web"]; got != n {
			t.Errorf("sum %d, want %d", got, n)
		}
	}
	add := func(source string, n uint64) { totals.add(source, n, "bytes", "web") }
	add("a", 10)
	add("b", 5)
	want(15)
	add("a", 12)
	want(17)
	add("a", 3) // it began anew
	want(20)
	totals.forget(map[string]bool{"b": true}) // a has gone
	add("b", 6)
	want(21)
	add("a", 4) // another of that name
	want(25)
	totals.drop(func(series []string) bool { return series[1] != "web" })
	want(0)
}
