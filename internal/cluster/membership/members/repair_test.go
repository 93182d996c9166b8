package members

import "testing"

func TestOnlyTwoAgreeingMembersOutvote(t *testing.T) {
	own, other, third, compacted := Digest{Hash: 1}, Digest{Hash: 2}, Digest{Hash: 3}, Digest{Hash: 2, CompactRevision: 5}
	for _, c := range []struct {
		others          []Digest
		outvoted, known bool
	}{
		{[]Digest{other, other}, true, true},
		{[]Digest{other, own}, false, true},
		{[]Digest{own}, false, true},
		{[]Digest{other}, false, false},
		{[]Digest{other, third}, false, false},
		{[]Digest{compacted, compacted}, false, false},
	} {
		if outvoted, known := compareDigests(own, c.others); outvoted != c.outvoted || known != c.known {
			t.Errorf("%v: outvoted %v, known %v", c.others, outvoted, known)
		}
	}
}
