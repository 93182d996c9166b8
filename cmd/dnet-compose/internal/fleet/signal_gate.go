package fleet

import (
	"context"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// signalCall matches the path of a request that signals, pauses, resumes or removes a container.
var signalCall = regexp.MustCompile(`^(?:/v[\d.]+)?/containers/(\w+)(/kill|/pause|/unpause)?$`)

// signalGate is in front of a host's gate, for the requests that no deployment makes. It withdraws a backend before
// it is killed or paused.
type signalGate struct {
	host       *Host
	withdrawer *withdrawer
}

// RoundTrip passes a request on to the host's gate. It withdraws a container from load balancing before a request that
// stops it from serving, and puts it back if that request fails, or after an unpause.
func (g signalGate) RoundTrip(r *http.Request) (*http.Response, error) {
	match := signalCall.FindStringSubmatch(r.URL.Path)
	if match == nil {
		return g.host.Gate.RoundTrip(r)
	}
	id, action := match[1], match[2]

	undo := func() {}
	if stopsServing(r, action) {
		undo = g.withdrawer.withdraw(r.Context(), g.host, id)
	}

	reply, err := g.host.Gate.RoundTrip(r)
	if err != nil || reply.StatusCode >= http.StatusBadRequest {
		undo()
	} else if action == "/unpause" {
		g.endWithdrawal(r.Context(), id)
	}

	return reply, err
}

// stopsServing reports whether a request pauses, terminates or forcibly removes a container. action is the end of the
// request's path, such as "/kill", and is empty for a removal.
func stopsServing(r *http.Request, action string) bool {
	switch r.Method + action {
	case "POST/pause":
		return true
	case "POST/kill": // other signals, such as SIGHUP, ask for a reload
		signal := strings.TrimPrefix(strings.ToUpper(r.URL.Query().Get("signal")), "SIG")
		return slices.Contains([]string{"", "KILL", "9", "TERM", "15", "INT", "2", "QUIT", "3"}, signal)
	case "DELETE":
		forced, _ := strconv.ParseBool(r.URL.Query().Get("force"))
		return forced
	default:
		return false
	}
}

// endWithdrawal puts a container back into load balancing after an unpause. Errors are ignored, because the withdrawal
// also expires by itself.
func (g signalGate) endWithdrawal(ctx context.Context, id string) {
	container, err := g.host.Inspect(ctx, id)
	if err != nil {
		return
	}

	clearStopping(ctx, g.host.Link.Daemon, slices.Collect(maps.Values(container.NetworkSettings.Networks)))
}
