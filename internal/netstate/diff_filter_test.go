package netstate_test

import (
	"testing"

	"github.com/docker/libnetwork/internal/netstate"
)

func TestRestrictedPortIsDeletedBeforeItsPolicy(t *testing.T) {
	port := []netstate.Part{{
		Owner: "endpoint/1", Links: []netstate.Link{{Name: "veth1", Kind: netstate.Veth, Master: "br-1"}},
		Intents: []netstate.Intent{{Kind: netstate.Restrict, Link: "veth1", PolicyNumber: 1}},
	}}
	if got := netstate.Diff(port, nil); len(got) != 2 || got[0].Verb != netstate.Delete || got[1].Verb != netstate.Remove {
		t.Errorf("want the link deleted, and then the intent removed:\n%s", got)
	}
}
