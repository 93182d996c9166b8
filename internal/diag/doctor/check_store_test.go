package doctor

import (
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster/membership"
)

func TestStoreAndIdentityChecks(t *testing.T) {
	down := errors.New("down")
	for want, change := range map[string]func(*membership.Health){
		"":                                                   func(*membership.Health) {},
		"warning: the cluster's etcd member at":              func(h *membership.Health) { h.Members[1].Err = down },
		"warning: the etcd database takes 900":               func(h *membership.Health) { h.Members[2].Size = 900 << 20 },
		"error: etcd has the alarm NOSPACE":                  func(h *membership.Health) { h.Members[0].Alarms = []string{"NOSPACE"} },
		"error: etcd has the alarm CORRUPT":                  func(h *membership.Health) { h.Members[0].Alarms = []string{"CORRUPT"} },
		"warning: the cluster certificate":                   func(h *membership.Health) { h.Expires = time.Now().Add(time.Hour) },
		"error: the cluster certificate":                     func(h *membership.Health) { h.Expires = time.Now().Add(-time.Hour) },
		"error: the cluster certificate is not valid before": func(h *membership.Health) { h.Starts = time.Now().Add(time.Hour) },
		"error: the cluster CA is valid from 1970-01-01 to 1999-12-25, and this host's clock shows": func(h *membership.Health) {
			h.CAStarts, h.CAExpires = time.Unix(0, 0), time.Unix(0, 0).Add(30*365*24*time.Hour)
		},
		"error: a clone": func(h *membership.Health) { h.Held, h.Members = errors.New("a clone"), nil },
	} {
		h := &membership.Health{Expires: time.Now().AddDate(1, 0, 0)}
		for i := range byte(3) {
			h.Members = append(h.Members, membership.MemberHealth{Address: netip.AddrFrom4([4]byte{192, 0, 2, i}), Size: 1 << 20, Quota: 1 << 30})
		}
		change(h)
		x, got := &examination{etcd: h}, ""
		for _, c := range append(x.checkStore(), x.checkIdentity()...) {
			if c.level != httpapi.LevelInfo {
				got += c.level + ": " + c.message + "\n"
			}
		}
		if !strings.HasPrefix(got, want) || strings.Count(got, "\n") != min(len(want), 1) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// Under a wrong clock, doctor names the clock, and does not advise to start etcd members that run.
func TestWrongClockIsNamed(t *testing.T) {
	h := &membership.Health{Starts: time.Unix(0, 0), Expires: time.Now().AddDate(1, 0, 0)}
	if got := misdated(h, time.Unix(60, 0)); got == nil || !strings.Contains(got.message, "clock shows 1970-01-01") {
		t.Errorf("in 1970: %+v", got)
	}
	h.Expires = time.Now().AddDate(3, 0, 0)
	if got := (&examination{etcd: h}).checkIdentity(); len(got) != 1 || !strings.Contains(got[0].message, "clock is behind") {
		t.Errorf("two years behind: %+v", got)
	}
	h.Expires, h.Members = time.Now().AddDate(-1, 0, 0), []membership.MemberHealth{{Err: errors.New("no answer")}}
	if got := (&examination{etcd: h}).checkStore(); !strings.Contains(got[0].fix, "check the clocks") {
		t.Errorf("two years ahead: %+v", got)
	}
}
