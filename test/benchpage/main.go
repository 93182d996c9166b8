// Command benchpage makes docs/performance.md of what benchmarks print, on its standard input.
package main

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// row is a line of the page: a figure, and one that the bare kernel work takes in the same run.
type row struct {
	work, benchmark, unit string
	floor                 string // a benchmark, with the same unit
	scale                 float64
	as                    string
}

func rows() []row {
	ms := func(work, benchmark, floor string) row {
		return row{work: work, benchmark: benchmark, unit: "ns/op", floor: floor, scale: 1e6, as: "ms"}
	}
	other := func(work, benchmark, unit, as string) row {
		return row{work: work, benchmark: benchmark, unit: unit, scale: 1, as: as}
	}
	return []row{
		ms("Attach a container (sandbox, endpoint and join)", "Attach/store=bolt/present=1", "Floor/present=1"),
		ms("Attach with 100 containers running", "Attach/store=bolt/present=100", "Floor/present=100"),
		ms("Attach with 1,000 containers running", "Attach/store=bolt/present=1000", "Floor/present=1000"),
		ms("Delete a container", "Detach", ""),
		ms("Create a network", "NewNetwork", ""),
		other("Restart with 100 containers", "Scale/containers=100", "ms/restart", "ms"),
		other("Restart with 1,000 containers", "Scale/containers=1000", "ms/restart", "ms"),
		other("Restart with 1,000 containers, CPU time", "Scale/containers=1000", "ms-cpu/restart", "ms"),
		other("Repair with 1,000 containers", "Scale/containers=1000", "ms/repair", "ms"),
		other("Attach during that repair, median", "Scale/containers=1000", "ms/attach-p50", "ms"),
		other("Attach during that repair, maximum", "Scale/containers=1000", "ms/attach-max", "ms"),
		other("DNS, container names, 8 clients", "DNS/local/clients=8", "q/s", "queries/s"),
		other("DNS, cached external names, 8 clients", "DNS/cached/clients=8", "q/s", "queries/s"),
	}
}

const head = `## One host

` + "`make bench-page`" + `: medians of %d runs on %s idle cores (%s), with records on disk.
*Kernel* is the time to create the same links, addresses and routes directly. The DNS client is ` + "`dnsperf`" + `, with 100 queries in flight.

| Operation | Result | Kernel |
|---|---|---|
`

// results are figures by benchmark and unit.
type results map[[2]string][]float64

var procs = regexp.MustCompile(`-(\d+)$`)

func main() {
	if err := run("docs/performance.md"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// run prints the page with its first section replaced by the results on standard input.
func run(page string) error {
	found, cpu, processors, err := read(os.Stdin)
	if err != nil {
		return err
	}
	old, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	const heading = "\n## "
	introduction, rest, _ := strings.Cut(string(old), heading)
	_, sections, _ := strings.Cut(rest, heading)
	fmt.Println(introduction)
	if err := write(os.Stdout, found, cpu, processors); err != nil {
		return err
	}
	_, err = fmt.Print(heading + sections)
	return err
}

// read reads the format of benchmarks (golang.org/design/14313-benchmark-format). What a benchmark logs
// comes between its name and its figures.
func read(from io.Reader) (found results, cpu, processors string, err error) {
	found, processors = make(results), "1"
	name := ""
	lines := bufio.NewScanner(from)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		if text, is := strings.CutPrefix(lines.Text(), "cpu: "); is {
			cpu = strings.TrimSpace(text)
		}
		fields := strings.Fields(lines.Text())
		if len(fields) > 0 && strings.HasPrefix(fields[0], "Benchmark") {
			name, fields = strings.TrimPrefix(fields[0], "Benchmark"), fields[1:]
			if at := procs.FindStringSubmatch(name); at != nil {
				name, processors = strings.TrimSuffix(name, at[0]), at[1]
			}
		}
		if len(fields) < 3 || (fields[2] != "ns/op" && !strings.HasSuffix(fields[2], "/s")) {
			continue
		}
		for i := 1; i+1 < len(fields); i += 2 {
			value, err := strconv.ParseFloat(fields[i], 64)
			if err != nil {
				return nil, "", "", fmt.Errorf("line %q: %w", lines.Text(), err)
			}
			key := [2]string{name, fields[i+1]}
			found[key] = append(found[key], value)
		}
	}
	return found, cpu, processors, lines.Err()
}

func write(to io.Writer, found results, cpu, processors string) error {
	var out strings.Builder
	runs := 0
	for _, r := range rows() {
		figures := found[[2]string{r.benchmark, r.unit}]
		if len(figures) == 0 {
			return fmt.Errorf("there is no figure of Benchmark%s in %s", r.benchmark, r.unit)
		}
		runs = len(figures)
		floor := ""
		if r.floor != "" {
			floor = text(median(found[[2]string{r.floor, r.unit}])/r.scale) + " " + r.as
		}
		fmt.Fprintf(&out, "| %s | %s %s | %s |\n", r.work, text(median(figures)/r.scale), r.as, floor)
	}
	_, err := fmt.Fprintf(to, head+"%s", runs, processors, cpu, out.String())
	return err
}

func median(figures []float64) float64 {
	if len(figures) == 0 {
		return 0
	}
	slices.Sort(figures)
	return figures[len(figures)/2]
}

// text has three digits that count.
func text(figure float64) string {
	switch {
	case figure >= 1000:
		hundreds := int(figure/100+0.5) * 100
		return fmt.Sprintf("%d,%03d", hundreds/1000, hundreds%1000)
	case figure >= 100:
		return fmt.Sprintf("%.0f", figure)
	case figure >= 10:
		return fmt.Sprintf("%.1f", figure)
	}
	return fmt.Sprintf("%.2f", figure)
}
