package netstate_test

import (
	"testing"

	"github.com/docker/libnetwork/internal/netstate"
)

func TestRestrictedPortIsDeletedBeforeItsPolicy(t *testing.T) {
	for _, kind := range []netstate.IntentKind{netstate.Restrict, netstate.Egress, netstate.Isolate, netstate.Bound} {
		port := []netstate.Part{{
			Owner: "endpoint/1", Links: []netstate.Link{{Name: "veth1", Kind: netstate.Veth, Master: "br-1"}},
			Intents: []netstate.Intent{{Kind: kind, Link: "veth1"}},
		}}
		if got := netstate.Diff(port, nil); len(got) != 2 || got[0].Verb != netstate.Delete || got[1].Verb != netstate.Remove {
			t.Errorf("want the link deleted, and then the intent removed:\n%s", got)
		}
	}
}
