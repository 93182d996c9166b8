package clusterapi

import (
	"net/netip"
	"net/url"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
)

// putBackend gives the service "web" a backend.
func (l *lab) putBackend(id string, silent, stopping bool) {
	r := &cnm.RemoteEndpoint{
		Node: "a", Names: []string{id, "web"}, Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.2")}, Listing: &cnm.Listing{ID: id, Name: id, Stopping: stopping},
	}
	if silent {
		r.NotListening = []string{"web"}
	}
	if stopping {
		r.Names, r.Withheld = r.Names[:1], map[string]string{"web": cnm.BackendStopping}
	}
	is := &cnm.RemoteEndpoints{NetworkID: "front", Endpoints: cnm.RemotesOf(l.records.View(), "front").With(id, r)}
	l.apply(&cnm.Change{Elsewhere: []cnm.Pair[cnm.RemoteEndpoints]{{Is: is}}})
}

// wantServing checks the containers that a proxy would use.
func (l *lab) wantServing(when, want string) {
	l.t.Helper()
	if got := l.ids("/containers/json?filters=" + url.QueryEscape(`{"health":["none","healthy"]}`)); got != want {
		l.t.Errorf("%s: got %s, want %s", when, got, want)
	}
}

func TestReplicaStartsUntilItListens(t *testing.T) {
	l := newLab(t, Options{})
	l.putBackend("new", true, false)
	l.wantServing("alone", "[{new}]")
	l.putBackend("old", false, false)
	l.wantServing("beside one that listens", "[{old}]")
	l.putBackend("old", false, true)
	l.wantServing("beside one that is stopping", "[{old}]")
	l.putBackend("new", false, false)
	l.wantServing("once it listens", "[{new}]")
}
