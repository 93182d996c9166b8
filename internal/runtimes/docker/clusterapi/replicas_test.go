package clusterapi

import (
	"net/netip"
	"net/url"
	"testing"
	"time"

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

func TestReplicasAgreeOnTheirRouters(t *testing.T) {
	l := newLab(t, Options{})
	put := func(id string, created int64, rule, health string, more ...string) {
		labels := map[string]string{"com.docker.compose.project": "shop", "com.docker.compose.service": "web", "traefik.http.routers.shop.rule": rule, "version": id}
		if more != nil {
			labels[more[0]] = more[1]
		}
		l.put("a", "front", cnm.Listing{ID: id, Name: id, Created: time.Unix(created, 0), Checked: true, Health: health, Labels: labels})
	}
	put("a", 1, "old", "")
	put("b", 2, "old", "")
	put("c", 3, "new", healthStarting)
	l.wantServing("while the new replica starts", "[{b} {a}]")
	put("c", 3, "new", "")
	l.wantServing("once it is healthy", "[{c}]")
	put("c", 3, "new", healthUnhealthy)
	l.wantServing("after it has failed", "[{b} {a}]")
	put("c", 3, "new", "")
	put("c", 3, "new", stateStopped)
	l.wantServing("after it has stopped", "[{b} {a}]")
	put("d", 4, "new", "", "com.docker.compose.oneoff", "True")
	put("e", 5, "new", "", "com.docker.compose.project", "staging")
	l.wantServing("beside containers that are no replicas", "[{e} {d} {b} {a}]")
}
