package why

import (
	"context"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/netstate"
)

// ExplainUnknownNameShared answers another host's question about a name that the sender's networks do not have. Unlike
// AnswerShared, it needs neither a cluster nor a process in the sender that has the resolv.conf.
func ExplainUnknownNameShared(
	ctx context.Context, o diag.Options, from *cnm.Sandbox, name, resolvConf string,
) (httpapi.Explanation, error) {
	q := question{Question: httpapi.Question{To: name, Port: 80}, sharedOnly: true, fromWorker: true}
	w, err := walkForQuestion(ctx, o, q, netstate.TCP)
	if err != nil {
		return httpapi.Explanation{}, err
	}
	w.packet.from = placeContainer
	w.packet.container = from

	const hasServers = true
	w.lookup().explainUnknownName(ctx, name, []byte(resolvConf), hasServers)
	return httpapi.Explanation{Steps: w.trace.steps, Outcome: w.trace.outcome.String(), Next: w.trace.advice}, nil
}
