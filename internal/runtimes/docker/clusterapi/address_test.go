package clusterapi

import (
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// A running container gets another address when it is disconnected and connected again. Proxies read it only after an event.
func TestChangedAddressIsAnnounced(t *testing.T) {
	l, web := newLab(t, Options{}), cnm.Listing{ID: "1", Name: "web"}
	l.put("a", "front", web)
	moved := &cnm.RemoteEndpoint{Node: "a", Names: []string{web.ID}, Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.9")}, Listing: &web}
	is := &cnm.RemoteEndpoints{NetworkID: "front", Endpoints: cnm.RemotesOf(l.records.View(), "front").Without("afront1").With("again", moved)}
	l.apply(&cnm.Change{Elsewhere: []cnm.Pair[cnm.RemoteEndpoints]{{Is: is}}})

	now := time.Now()
	_, events := l.open(http.MethodGet, fmt.Sprintf("/events?since=1&until=%d.%09d", now.Unix(), now.Nanosecond()))
	if got := actions(events, 9); !slices.Equal(got, []string{"start", "start"}) {
		t.Errorf("the events are %q, want a start for each address", got)
	}
	for _, path := range []string{"/containers/json", "/containers/web/json"} {
		if got := l.get(path); !strings.Contains(got, `"10.0.0.9"`) || strings.Contains(got, `"10.0.0.2"`) {
			t.Errorf("%s: %s", path, got)
		}
	}
}
