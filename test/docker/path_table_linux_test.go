package docker

import (
	"fmt"
	"runtime"
	"strings"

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

func tableHead(cells ...string) string {
	return tableRow(cells...) + strings.Repeat("|---", len(cells)) + "|\n"
}

// compared returns four figures for a path: dnet, dnet with the setting flowcache, Docker, and netavark.
func (m measured) compared(row pathRow, load string) (cells []string) {
	for _, name := range []string{row.name, row.cached(), row.rival("docker"), row.rival("netavark")} {
		cells = append(cells, figure(m.cost(row, name, load)))
	}
	return cells
}

// summaryTable returns the table of the main paths in Markdown.
func summaryTable(m measured, versions map[string]string) string {
	out := fmt.Sprintf("Linux %s, %d cores, Docker %s, netavark %s:\n\n", kernel.Release(), runtime.NumCPU(), versions["docker"], versions["netavark"])
	out += tableHead("Against the path built by hand", "dnet", "With `flowcache`", "Docker", "netavark")
	for _, row := range pathRows() {
		if strings.HasPrefix(row.title, "...") {
			continue
		}
		for _, load := range [][2]string{{loadTCP, row.title}, {loadHTTP, "... HTTP"}, {loadConnections, "... HTTP, a connection for each request"}} {
			if cells := m.compared(row, load[0]); cells[0] != "" {
				out += tableRow(append([]string{load[1]}, cells...)...)
			}
		}
	}
	return out
}

// detailTables returns the tables with dnet's figures for all paths and loads, and for new connections.
func detailTables(m measured) string {
	trips := tableHead("Path", "By hand, µs", "TCP; with `flowcache`", "IPv6; with it", "UDP; with it", "Stream; with it")
	connections := tableHead("A connection with one round trip", "dnet", "Docker", "netavark")
	for _, row := range pathRows() {
		both := func(load string) string { return strings.Trim(strings.Join(m.compared(row, load)[:2], "; "), "; ") }
		var micros string
		if hand := m["hand/"+row.baseline+"/"+loadTCP]; hand != nil {
			micros = fmt.Sprintf("%.1f", stats.Median(hand.costs)/1000)
		}
		if both(loadTCP)+both(loadStream) != "" {
			trips += tableRow(row.title, micros, both(loadTCP), both(loadIPv6), both(loadUDP), both(loadStream))
		}
		if cells := m.compared(row, loadConnect); cells[0] != "" {
			connections += tableRow(row.title, cells[0], cells[2], cells[3])
		}
	}
	return trips + "\n" + connections
}

func exceededLimits(m measured) (missed []string) {
	atMost := func(what string, got, most float64) {
		if most > 0 && exceeds(got, most) {
			missed = append(missed, fmt.Sprintf("%s: %.2f, want at most %.2f", what, got, most))
		}
	}
	nearNetavark := func(row pathRow, load string, margin float64) {
		if theirs := m.cost(row, row.rival("netavark"), load); theirs != 0 {
			atMost(row.name+", "+load+" beside netavark", m.cost(row, row.name, load), theirs+margin)
		}
	}
	for _, row := range pathRows() {
		atMost(row.name, m.cost(row, row.name, loadTCP), row.trip)
		atMost(row.cached(), m.cost(row, row.cached(), loadTCP), row.cachedTrip)
		if row.stream != 0 {
			atMost(row.name+", stream", m.cost(row, row.name, loadStream), 1/row.stream)
		}
		switch row.name {
		case "served/overlay":
			atMost(row.name+", a new connection", m.cost(row, row.name, loadConnect), 1.7)
		case "dnet/outbound":
			nearNetavark(row, loadTCP, 0.02)
		case "dnet/host": // what the setting cannot speed up must not pay much for it
			atMost(row.cached(), m.cost(row, row.cached(), loadTCP), m.cost(row, row.name, loadTCP)+0.05)
		case "dnet/port":
			nearNetavark(row, loadTCP, 0.02)
			nearNetavark(row, loadHTTP, 0.04)
			atMost(row.cached()+", HTTP", m.cost(row, row.cached(), loadHTTP), 0.95)
			atMost(row.cached()+", a connection for each request", m.cost(row, row.cached(), loadConnections), m.cost(row, row.name, loadConnections)+0.15)
		}
	}
	return missed
}

// exceeds reports whether a ratio is above a limit after rounding to two decimals.
func exceeds(ratio, limit float64) bool { return ratio >= limit+0.005 }
