package lineage

import "testing"

// member returns the report of one of three voters, which has just started with a log that is committed up to an entry.
func member(id, term, index uint64, change ...func(*Report)) *Report {
	at := Position{term, index}
	r := &Report{Cluster: 1, Member: id, Members: map[uint64]Stage{1: Voter, 2: Voter, 3: Voter}, Committed: at, Logged: at}
	r.History = History{Runs: []Run{{ID: "shared", After: 1}}, Revision: int64(index)}
	for _, c := range change {
		c(r)
	}
	return r
}

func led(r *Report) { r.Led, r.Logged = true, Position{} }

func forkedAt(revision int64) func(*Report) {
	return func(r *Report) { r.History.Runs = append(r.History.Runs, Run{ID: "own", After: revision}) }
}

func TestAdmits(t *testing.T) {
	logged := func(term, index uint64) func(*Report) { return func(r *Report) { r.Logged = Position{term, index} } }
	for name, c := range map[string]struct {
		own, peer, third *Report
		want             bool
	}{
		"a member that lags":                         {member(1, 2, 90, led), member(2, 2, 10), nil, true},
		"the leader of a member that lags":           {member(2, 2, 10), member(1, 3, 90, led, forkedAt(50)), nil, true},
		"a new member":                               {member(1, 2, 90, led), &Report{Becomes: 2}, nil, true},
		"a new member of a later list":               {member(1, 2, 90, led), &Report{Becomes: 4}, nil, false},
		"a member that has not read its data":        {member(1, 2, 90, led), &Report{Starting: true}, nil, false},
		"a member from before a restore":             {member(1, 2, 90, led), member(2, 2, 10, func(r *Report) { r.Cluster = 2 }), nil, false},
		"a lone member ahead of a reverted quorum":   {member(1, 3, 20, led, forkedAt(10)), member(3, 2, 50), nil, false},
		"the same, once that has written more":       {member(1, 3, 90, led, forkedAt(10)), member(3, 2, 50), nil, false},
		"a reverted quorum before its first write":   {member(3, 4, 50), member(1, 3, 11, led), nil, false},
		"a reverted member that has won an election": {member(3, 2, 50), member(1, 2, 10, logged(3, 11)), nil, false},
		"two reverted members beside the third":      {member(1, 2, 10), member(2, 2, 10), member(3, 2, 50), false},
		"the third beside two reverted members":      {member(1, 2, 10), member(3, 2, 50), member(2, 2, 10), true},
		"two reverted members that the third cannot": {member(1, 2, 10, logged(3, 11)), member(2, 2, 10), member(3, 2, 50), true},
		"members after a power cut":                  {member(1, 2, 48), member(2, 2, 48, logged(2, 50)), member(3, 2, 50), true},
		"members that have lost their leader":        {member(1, 2, 48, logged(0, 0)), member(2, 2, 48, logged(0, 0)), member(3, 2, 50, led), true},
	} {
		var others []*Report
		if c.third != nil {
			others = append(others, c.third)
		}
		if got := Admits(c.own, c.peer, others); got != c.want {
			t.Errorf("%s: admitted is %t", name, got)
		}
	}
}

func TestOnlyASuccessorWithQuorumDismisses(t *testing.T) {
	own := member(3, 2, 50)
	for name, peer := range map[string]*Report{
		"forked":  member(1, 3, 20, led, forkedAt(10)),
		"removed": member(1, 2, 60, led, func(r *Report) { delete(r.Members, 3) }),
		"sound":   member(1, 3, 60, led, forkedAt(50)),
	} {
		for combination := range 4 {
			peer.Quorum, peer.Successor = combination&1 != 0, combination&2 != 0
			if want := name != "sound" && peer.Quorum && peer.Successor; Dismisses(own, peer) != want {
				t.Errorf("%s, quorum %t, successor %t: want dismissed %t", name, peer.Quorum, peer.Successor, want)
			}
		}
	}
}
