package survey

import "testing"

func TestParseNeighborTable(t *testing.T) {
	const header = "entries  allocs   table_fulls\n"
	got, err := parseNeighborTable(header + "00000400 000141df 0000000a\n00000400 00012d60 00000010\n")
	if want := (NeighborTable{Entries: 1024, Overflows: 26}); got != want || err != nil {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
	if got, err := parseNeighborTable(header + "00000400\n"); err == nil {
		t.Errorf("a short row gives %+v", got)
	}
}
