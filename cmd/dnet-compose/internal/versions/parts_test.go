package versions

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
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

func TestPartsHideAndRestoreTheDefinitions(t *testing.T) {
	version := func(password string) *Version {
		return &Version{Sum: fmt.Sprint(len(password)), Private: Private{Definition: Definition{"environment": encode(password)}}}
	}

	r := NewRecord()
	r.Services["db"] = &ServiceVersions{Current: version("db-current"), Previous: version("db-previous")}
	r.Services["web"] = &ServiceVersions{Current: version("web-current")}
	r.Pending = &PendingDeployment{Next: map[string]*Version{"db": version("db-next"), "cache": version("cache-next")}}
	r.Details["db"] = Details{Secrets: map[string]string{"PASSWORD": "db-secret"}}

	var parts []*Record
	services := []string{"cache", "db", "web"}
	for _, own := range services {
		stored, err := r.Part(func(service string) bool { return service == own })
		if err != nil {
			t.Fatal(err)
		}
		for _, service := range services {
			if strings.Contains(string(stored), `"`+service+"-") != (service == own) {
				t.Errorf("the part for %s is wrong about the passwords of %s: %s", own, service, stored)
			}
		}

		parts = append(parts, decode[*Record](t, string(stored)))
	}

	projecttest.Prints(t, "the merged record", string(encode(Merge(parts))), string(encode(r)))
}

func TestMergeRestoresTheScaleOfEachVersion(t *testing.T) {
	// A record is written as its previous, current and next version. A version is a letter for its files, and its scale.
	parse := func(text string, written int64) *Record {
		var all [3]*Version
		for i, word := range strings.Fields(text) {
			all[i] = &Version{Sum: "same", Traits: Traits{Mounts: []Mount{{Sum: word[:1]}}}}
			if scale := word[1:]; scale != "" {
				all[i].Definition = Definition{"scale": []byte(scale)}
			}
		}

		r := NewRecord()
		r.Clock["a"] = written
		r.Services["web"] = &ServiceVersions{Previous: all[0], Current: all[1]}
		if all[2] != nil {
			r.Pending = &PendingDeployment{Next: map[string]*Version{"web": all[2]}}
		}

		return r
	}

	tests := map[string]struct{ newest, own, want string }{
		"other files":                  {"a b c", "a1 b2 c3", "a1 b2 c3"},
		"the same files":               {"a a a", "a1 a2 a3", "a1 a2 a3"},
		"the host missed the start":    {"a b c", "a1 b2", "a1 b2 c2"},
		"the host missed the end":      {"b c", "a1 b2 c3", "b2 c3"},
		"it missed the end of scaling": {"a b", "a1 b2 b3", "a1 b3"},
		"it missed a failed update":    {"a b", "a1 b2 c3", "a1 b2"},
	}

	for name, test := range tests {
		merged := Merge([]*Record{parse(test.newest, 2), parse(test.own, 1)})
		projecttest.Prints(t, name, string(encode(merged.VersionsOf("web"))), string(encode(parse(test.want, 2).VersionsOf("web"))))
	}
}

func TestNewPartWinsAlthoughTheClockHasGoneBack(t *testing.T) {
	future := time.Now().AddDate(10, 0, 0).UnixMilli()
	older := newPart("older", map[string]int64{"a": future}, Live, 1)
	newer := newPart("newer", map[string]int64{"a": future}, Live, 1)
	newer.Advance([]string{"a"})

	projecttest.Prints(t, "the winner", Merge([]*Record{older, newer}).ID, "newer")
}

func TestDivergedPartsKeepTheHighestStamps(t *testing.T) {
	first := newPart("first", map[string]int64{"a": 2}, Live, 1)
	first.SetStamp("a", 9)
	first.SetStamp("b", 1)

	other := newPart("other", map[string]int64{"b": 1}, Live, 1)
	other.Stamps = map[string]int64{"a": 3, "b": 4, "c": 5}

	projecttest.Prints(t, "the stamps", Merge([]*Record{first, other}).Stamps, "map[a:9 b:4 c:5]")
}
