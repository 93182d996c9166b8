package dataplan

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/datamove"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

func describeCopies(copies []versions.Copy) string {
	return strings.Join(lists.SortUnique(lists.Map(copies, func(entry versions.Copy) string {
		return fmt.Sprint(entry.Host, " ", entry.State, " ", entry.Volume, entry.Path, ":", entry.Mount)
	})), "; ")
}

func TestObserve(t *testing.T) {
	for facts, want := range map[string]string{
		"b runs db data":                       "b live data:/data",
		"b runs db data; b live db data -":     "b live data:/data",
		"b runs db data; b live db data ro":    "b live data:/data",
		"a runs db data":                       "a live data:/data",
		"a runs db data; b runs db data":       "b live data:/data",
		"b runs db data; c live db data":       "b live data:/data; c live data:/data",
		"b runs db data; d live db data":       "d live data:/data",
		"b runs db data; d superseded db data": "b live data:/data; d superseded data:/data",
		"b runs db data; d live db other":      "b live data:/data; d live other:/data",
		"b runs db data; b marks data":         "",
		"b runs db data; b superseded db data": "b superseded data:/data",
		"a superseded db data; b live db data": "b live data:/data",
	} {
		p, s := scene{"", "a;b db", facts}.build(t)
		projecttest.Prints(t, facts, describeCopies(Observe(p, s.Survey)), want)
	}
}

func TestSettle(t *testing.T) {
	const onB = "b runs db data; "

	for _, test := range []checkCase{
		{"a left-out host may still run it", scene{"", "a;b db", onB + "c live db data"}, "", "b live data:/data; c live data:/data"},
		{"unless the user says so", scene{"", "a;b db", onB + "c live db data"}, "leave", "b live data:/data; c superseded data:/data"},
		{"a left-out replica", scene{"", "b db;c db", onB + "c live db data"}, "leave", "b live data:/data; c live data:/data"},
		{"a host that is gone", scene{"", "a;b db", onB + "d live db data"}, "leave", "b live data:/data; d superseded data:/data"},
		{"the old host", scene{"", "a;b db", onB + "a live db data"}, "leave", "a superseded data:/data; b live data:/data"},
		{"its old container is left", scene{"", "a;b db", onB + "a live db data; a runs db data"}, "leave", "a live data:/data; b live data:/data"},
		{"it has not started", scene{"", "a;b db", "a live db data; a runs db data"}, "leave", "a live data:/data"},
		{"an old copy is chosen", scene{"", "a;b db", onB + "b superseded db data"}, "leave", "b live data:/data"},
		{"a move has failed", scene{"", "a;b db", onB + "b unfinished db data; a live db data"}, "move", "a live data:/data; b unfinished data:/data"},
		{"another source", scene{"", "a;b db", onB + "b live db other"}, "leave", "b live data:/data"},
		{"an old copy stays known", scene{"", "a;b db", onB + "b superseded db other"}, "", "b live data:/data; b superseded other:/data"},
		{"another service's data", scene{"", "a;b db", onB + "b live pg other /x"}, "", "b live data:/data; b live other:/x"},
		{"run vouches for no container", scene{"", "a;b db", onB + "b superseded db data"}, "run db b", "b superseded data:/data"},
	} {
		p, s := test.build(t)
		projecttest.Prints(t, test.name, describeCopies(Settle(p, s.Survey, requestFor(test.command))), test.want)
	}
}

func TestDownForgetsOnlyDeletedVolumes(t *testing.T) {
	_, s := scene{"", "a;b db", "a live db data; b live db data; b has data; c live db data; b live db /x; b lacks /x"}.build(t)

	projecttest.Prints(t, "the rest", describeCopies(ForgetDeletedVolumes(s.Survey)), "b live /x:/data; b live data:/data; c live data:/data")
}

func TestMarkings(t *testing.T) {
	for _, test := range []checkCase{
		{name: "b superseded db data; b has data", want: "[mark for c]"},
		{name: "b superseded db data; b has data; b live view data ro", want: "[mark for c]"},
		{name: "b superseded db data; b has data; b live view other", want: "[mark for c]"},
		{name: "b superseded db data; b has data; b live view data", want: "[]"},
		{name: "b superseded db data; b marks data", want: "[]"},
		{name: "b superseded db data ro; b has data", want: "[]"},
		{name: "b unfinished db data; b has data", want: "[]"},
		{name: "b superseded db data", want: "[]"},
		{name: "a superseded db data; b has data", want: "[]"},
		{name: "b live db data; b marks data; b runs db data", want: "[unmark]"},
		{name: "b live db data; b marks data", want: "[]"},
		{name: "b live db data; b marks data shop; b runs db data", want: "[]"},
		{name: "b live db data; b marks data shop; b runs db data", command: "leave", want: "[unmark]"},
	} {
		p, s := scene{withReader, "a;b db view", test.name}.build(t)

		got := lists.Map(ListMarkings(p, s.B, s.Record.Data, requestFor(test.command)), func(m datamove.Marking) string {
			if m.Mark == nil {
				return "unmark"
			}
			return "mark for " + m.Mark.Successor
		})
		projecttest.Prints(t, test.name, got, test.want)
	}
}

func TestExistingCopies(t *testing.T) {
	for facts, want := range map[string]string{
		"b live db data; b has data":             "[b]",
		"b live db data":                         "[]",
		"c live db data; b has data":             "[c]",
		"c superseded db data":                   "[]",
		"b superseded db data; b has data":       "[]",
		"b has data; a has data":                 "[b]",
		"b marks data":                           "[]",
		"b marks data; b live db data /x unseen": "[]",
	} {
		p, s := scene{"", "a;b db", facts}.build(t)
		hosts := lists.Map(ListExistingCopies(p, s.Survey, s.Record.Data), func(entry versions.Copy) string { return entry.Host })
		projecttest.Prints(t, facts, hosts, want)
	}
}

func TestDownSaysWhereTheDataIs(t *testing.T) {
	const moved = "b runs db data; a superseded db data; a has data"

	for _, test := range []checkCase{
		{"here", scene{"", "a db;b", "a runs db data"}, "", ""},
		{"a replica here", scene{"", "a db;b db", "a runs db data; b runs db data"}, "", ""},
		{"elsewhere", scene{"", "a;b db", "b runs db data"}, "", "stays on b: volume data...start without it"},
		{"beside other data", scene{"", "a;b db", "b runs db data; a live db other; a has other"}, "", "stays on b: volume data"},
		{"moved", scene{"", "a;b db", moved}, "", "stays on b...this host's older copy"},
		{"removed", scene{"", "a;b db", "b runs db data"}, "--volumes", ""},
		{"moved and removed", scene{"", "a;b db", moved}, "--volumes", "a keeps volume data...run: docker volume rm data"},
		{"another service", scene{"", "a;b db", "b live pg other /x; b has other"}, "", ""},
	} {
		p, s := test.build(t)
		removesVolumes := test.command != ""
		removes := func(h *survey.Facts, _ string) bool { return removesVolumes && h == s.B }

		planner := New(p, s.Survey, plan.Request{Services: []string{"db"}})
		wantMessages(t, test.name, planner.NoteDataAfterDown(removesVolumes, removes), test.want)
	}
}
