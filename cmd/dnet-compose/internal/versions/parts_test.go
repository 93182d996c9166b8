package versions

import (
	"testing"
	"time"
)

// newPart returns a record with a clock, in which a database has a copy in some state on the host "a".
func newPart(id string, clock map[string]int64, state State, since int64) *Record {
	record := NewRecord()
	record.ID = id
	record.Clock = clock
	record.LastDeployment = &Deployment{}
	record.Data = Copies{{Service: "db", HostID: "a", State: state, Since: time.Unix(since, 0)}, {Service: "db", HostID: id}}

	return record
}

func TestMerge(t *testing.T) {
	type clock = map[string]int64

	tests := []struct {
		name         string
		first, other clock
		winner       string
		hasDiverged  bool
	}{
		{name: "equal", first: clock{"a": 5, "b": 5}, other: clock{"a": 5, "b": 5}, winner: "first"},
		{name: "merely older", first: clock{"a": 5, "b": 5}, other: clock{"a": 5, "b": 9}, winner: "other"},
		{name: "a slow clock", first: clock{"a": 99, "b": 5}, other: clock{"a": 99, "b": 6}, winner: "other"},
		{name: "each left the other out", first: clock{"a": 7, "b": 5}, other: clock{"a": 5, "b": 9}, winner: "other", hasDiverged: true},
		{name: "a write that missed a host", first: clock{"a": 7, "b": 7}, other: clock{"a": 5, "b": 9}, winner: "other", hasDiverged: true},
		{name: "unrelated", first: clock{"a": 7}, other: clock{"b": 5}, winner: "first", hasDiverged: true},
	}

	for _, test := range tests {
		first := newPart("first", test.first, Superseded, 2)
		merged := Merge([]*Record{first, newPart("other", test.other, Live, 1)})

		if merged.ID != test.winner || merged.HasDiverged != test.hasDiverged || (merged.LastDeployment == nil) != test.hasDiverged {
			t.Errorf("%s: got %+v", test.name, merged)
		}
		if test.hasDiverged && (len(merged.Data) != 3 || merged.Data.Find("db", Location{}, "a").State != Superseded) {
			t.Errorf("%s: the data is %+v", test.name, merged.Data)
		}
		if !merged.includes(&Record{Clock: test.first}) || !merged.includes(&Record{Clock: test.other}) {
			t.Errorf("%s: the clock is %v", test.name, merged.Clock)
		}
	}
}
