package versions

import (
	"fmt"
	"reflect"
	"testing"
	"time"
)

func copyOn(host string, state State) Copy {
	return Copy{Service: "db", Location: Location{Volume: "data"}, HostID: host, Host: host, State: state}
}

func TestLowerStampRevertsTheLiveCopies(t *testing.T) {
	for name, test := range map[string]struct {
		state                     string
		stamp                     int64
		hasContainers, isReverted bool
	}{
		"intact":                    {state: "/state", stamp: 5},
		"the record has missed one": {state: "/state", stamp: 6},
		"an earlier stamp":          {state: "/state", stamp: 4, hasContainers: true, isReverted: true},
		"before the project":        {state: "/state", isReverted: true},
		"a lost state directory":    {state: "/state", hasContainers: true},
		"another login":             {state: "/home", stamp: 1},
	} {
		hasContainer := func(service string) bool { return test.hasContainers && service == "db" }

		r := NewRecord()
		compare := func() {
			if now := (HostStamp{HostID: "b", StateDirectory: test.state, Stamp: test.stamp}); r.HasReverted(now) {
				r.MarkReverted(now, hasContainer)
			}
		}

		r.SetStamp(StampKey("b", "/state"), 5)
		r.Data = Copies{copyOn("b", Live), copyOn("b", Superseded), copyOn("c", Live)}
		compare()

		// A copy that becomes live afterwards is not lost again.
		r.Data = append(r.Data, copyOn("b", Live))
		compare()

		for i, entry := range r.Data {
			if want := i == 0 && test.isReverted; entry.IsReverted() != want {
				t.Errorf("%s: entry %d is %+v", name, i, entry)
			}
		}
	}
}

func TestRevertedCopiesStayApart(t *testing.T) {
	r := NewRecord()
	for i, host := range []string{"b", "c", "b"} {
		r.Data.MakeLive(copyOn(host, Live))
		r.SetStamp(StampKey(host, "/state"), int64(i+2))
		r.MarkReverted(HostStamp{HostID: host, StateDirectory: "/state", Stamp: 1}, nil)
	}

	var copies Copies
	for _, entry := range r.Data {
		copies.AddIfNewer(entry)
	}
	if len(copies) != 3 || copies.Find("db", Location{Volume: "data"}, "b") != nil {
		t.Errorf("the copies are %+v", copies)
	}
}

// Release 0.10.0 has marked a reverted copy only by the suffix of its host's ID.
func TestRevertedCopyOfAnEarlierRelease(t *testing.T) {
	const hostID = `"host_id":"b before stamp 5"`

	r, err := Parse([]byte(`{"format": 2, "id": "a", "clock": {}, "details": {}, "services": {}, "hosts": {},
		"data": [{"service": "db", "volume": "data", "state": "live", ` + hostID + `}]}`))
	if err != nil {
		t.Fatal(err)
	}
	if entry := r.Data[0]; entry.Reverted != (Reversion{HostID: "b", Stamp: 5}) || entry.HostID != noHost {
		t.Errorf("the entry is %+v", entry)
	}

	part, err := r.Part(func(string) bool { return true })
	if err != nil {
		t.Fatal(err)
	}
	if again, err := Parse(part); err != nil || !reflect.DeepEqual(again.Data, r.Data) {
		t.Errorf("the part opens as %+v, %v", again, err)
	}
}

func TestMoveLeavesOneLiveCopy(t *testing.T) {
	otherService := copyOn("c", Live)
	otherService.Service = "cache"
	otherVolume := copyOn("c", Live)
	otherVolume.Volume = "logs"
	future := copyOn("a", Live)
	future.Since = time.Now().AddDate(10, 0, 0)

	copies := Copies{future, copyOn("b", Unfinished), copyOn("c", Live), otherService, otherVolume, copyOn("d", Unfinished)}
	copies.CompleteMove(copyOn("a", Live), copyOn("b", Live))

	var got string
	for _, entry := range copies {
		got += fmt.Sprint(entry.State, entry.Successor, " ")
	}
	if want := "supersededb live supersededb live live unfinished "; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestNotice(t *testing.T) {
	anonymous := copyOn("e", Live)
	anonymous.Target = "/scratch"

	r := NewRecord()
	r.Outline = &Outline{Project: "shop", Directory: "/srv/my shop"}
	r.Data = Copies{copyOn("a", Live), copyOn("c", Live), copyOn("b", Live), copyOn("d", Superseded), anonymous}

	want := Notice{Project: "shop", Directory: "/srv/my shop", DataHosts: []string{"b", "c"}}
	if got := ParseNotice(r.DeriveNotice("a").Labels()); !reflect.DeepEqual(got, want) || got.IsEmpty() {
		t.Errorf("got %+v, want %+v", got, want)
	}

	r.Data = r.Data[:1]
	empty := r.DeriveNotice("a")
	r.Services["db"] = &ServiceVersions{}
	running := ParseNotice(r.DeriveNotice("a").Labels())
	if !empty.IsEmpty() || running.IsEmpty() || empty.NetworkName() == running.NetworkName() {
		t.Errorf("without containers it is %+v, and with them %+v", empty, running)
	}
}
