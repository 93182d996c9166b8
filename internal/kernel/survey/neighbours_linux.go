package survey

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
)

// neighborTables reads the counters of the ARP and NDP tables, which only the initial namespace shows.
func (t *surveyor) neighborTables(context.Context) error {
	return t.host.Do(func() error {
		for name, to := range map[string]*NeighborTable{"arp_cache": &t.report.ARP, "ndisc_cache": &t.report.NDP} {
			text, err := os.ReadFile("/proc/thread-self/net/stat/" + name)
			if err == nil {
				*to, err = parseNeighborTable(string(text))
			}
			if err != nil && !errors.Is(err, os.ErrNotExist) {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
		return nil
	})
}

// parseNeighborTable parses a file such as /proc/net/stat/arp_cache: a header, and one row of hexadecimal counters per
// CPU. Every row repeats the total number of entries.
func parseNeighborTable(text string) (out NeighborTable, _ error) {
	header, rows, _ := strings.Cut(text, "\n")
	columns := strings.Fields(header)
	for row := range strings.Lines(rows) {
		fields := strings.Fields(row)
		counter := func(name string) (uint64, error) {
			i := slices.Index(columns, name)
			if i < 0 || i >= len(fields) {
				return 0, fmt.Errorf("no column %s", name)
			}
			return strconv.ParseUint(fields[i], 16, 64)
		}
		entries, entriesErr := counter("entries")
		overflows, overflowsErr := counter("table_fulls")
		if err := errors.Join(entriesErr, overflowsErr); err != nil {
			return NeighborTable{}, err
		}
		out = NeighborTable{Entries: int(entries), Overflows: out.Overflows + overflows}
	}
	return out, nil
}
