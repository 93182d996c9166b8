package engine

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/test/stats"
)

// measured holds the probes by "scene/path/load".
type measured map[string]*probe

// cost returns a path's CPU time for a load, against the row's path by hand; zero if it was not measured.
func (m measured) cost(row pathRow, name, load string) float64 {
	return m[name+"/"+load].against(m["hand/"+row.baseline+"/"+load])
}

func figure(value float64) string {
	if value == 0 {
		return ""
	}
	return fmt.Sprintf("%.2f", value)
}

func tableRow(cells ...string) string { return "| " + strings.Join(cells, " | ") + " |\n" }

// pathTables returns the tables in Markdown: one of round trips and streams, and one of HTTP.
func pathTables(m measured, versions map[string]string) string {
	trips := "| Path | By hand, µs | TCP | With `flowcache` | Docker | netavark | IPv6; with `flowcache` | UDP; with it | Stream; with it |\n" + strings.Repeat("|---", 9) + "|\n"
	requests := "| HTTP by wrk | dnet | With `flowcache` | Docker | netavark |\n" + strings.Repeat("|---", 5) + "|\n"
	for _, row := range pathRows() {
		four := func(load string) (cells []string) {
			for _, name := range []string{row.name, row.cached(), row.rival("docker"), row.rival("netavark")} {
				cells = append(cells, figure(m.cost(row, name, load)))
			}
			return cells
		}
		both := func(load string) string { return strings.Trim(strings.Join(four(load)[:2], "; "), "; ") }
		cells := []string{row.title, ""}
		if hand := m["hand/"+row.baseline+"/"+loadTCP]; hand != nil {
			cells[1] = fmt.Sprintf("%.1f", stats.Median(hand.costs)/1000)
		}
		if both(loadTCP)+both(loadStream) != "" {
			trips += tableRow(append(append(cells, four(loadTCP)...), both(loadIPv6), both(loadUDP), both(loadStream))...)
		}
		title := row.title
		if row.name == "busy/overlay" { // the only overlay that wrk measures
			title = "Overlay with a service"
		}
		for _, load := range []struct{ name, title string }{{loadHTTP, title}, {loadConnections, "... a connection for each request"}} {
			if cells := four(load.name); cells[0] != "" {
				if row.name == "busy/overlay" {
					cells[2] = figure(m.cost(row, "docker/overlay", load.name))
				}
				requests += tableRow(append([]string{load.title}, cells...)...)
			}
		}
	}
	return fmt.Sprintf("Linux %s, %d cores, Docker %s, netavark %s:\n\n%s\n%s", kernel.Release(), runtime.NumCPU(), versions["docker"], versions["netavark"], trips, requests)
}

func missedGoals(m measured) (missed []string) {
	atMost := func(what string, got, most float64) {
		const rounding = 0.005
		if most > 0 && got >= most+rounding {
			missed = append(missed, fmt.Sprintf("%s: %.2f, want at most %.2f", what, got, most))
		}
	}
	for _, row := range pathRows() {
		atMost(row.name, m.cost(row, row.name, loadTCP), row.trip)
		atMost(row.cached(), m.cost(row, row.cached(), loadTCP), row.cachedTrip)
		if row.stream != 0 {
			atMost(row.name+", stream", m.cost(row, row.name, loadStream), 1/row.stream)
		}
		// What the setting cannot speed up must not pay much for it.
		switch row.name {
		case "dnet/host":
			atMost(row.cached(), m.cost(row, row.cached(), loadTCP), m.cost(row, row.name, loadTCP)+0.05)
		case "dnet/port":
			atMost(row.cached()+", HTTP", m.cost(row, row.cached(), loadHTTP), 0.95)
			atMost(row.cached()+", a connection for each request", m.cost(row, row.cached(), loadConnections), m.cost(row, row.name, loadConnections)+0.15)
		}
	}
	return missed
}

func replaceTable(b *testing.B, page, table string) {
	const begin, end = "<!-- make bench-path -->\n", "<!-- end of make bench-path -->\n"
	text, err := os.ReadFile(page)
	ok(b, err)
	before, rest, _ := strings.Cut(string(text), begin)
	_, after, found := strings.Cut(rest, end)
	if !found {
		b.Fatalf("%s has no lines %q and %q", page, begin, end)
	}
	ok(b, os.WriteFile(page, []byte(before+begin+table+"\n"+end+after), 0o600))
}
