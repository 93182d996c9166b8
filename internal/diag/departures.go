package diag

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// FateOf asks the runtime on a departed container's host how it ended, and returns a clause such as "it exited with code 1". It returns "" if
// that host or its runtime cannot tell.
func (o Options) FateOf(ctx context.Context, d cnm.Departure) string {
	if d.Host == "" {
		if o.Fate == nil {
			return ""
		}
		return o.Fate(ctx, d)
	}
	e := o.Engine.Inside()
	peers := ClusterStateOf(e).Peers
	if i := slices.IndexFunc(peers, WithID(d.Host)); i < 0 || peers[i].Down() || e.Shared.Restricted(e.ID()) { // a worker may not send the request
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, AnswerTime)
	defer cancel()
	hosts := []string{d.Host}
	answers, _ := e.Shared.Requests.Ask(ctx, hosts, HostQuestion{Departed: d.EndpointID}, hosts) // without an answer, the fate is unknown
	var m Measurement
	if json.Unmarshal(answers[d.Host], &m) != nil {
		return ""
	}
	return Plain(m.Fate)
}

// tellFate answers HostQuestion.Departed. Other hosts learn only about the containers of cluster networks.
func (o Options) tellFate(ctx context.Context, _, endpointID string) Measurement {
	for _, d := range o.Engine.Inside().Departures() {
		if n := o.Engine.View().Network(d.NetworkID); d.EndpointID == endpointID && d.Host == "" && n != nil && n.Scope == cnm.Global {
			return Measurement{Fate: o.FateOf(ctx, d)}
		}
	}
	return Measurement{}
}
