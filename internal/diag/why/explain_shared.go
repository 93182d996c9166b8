package why

import (
	"context"
	"errors"
	"slices"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
)

// errLocalOnly is the refusal of a trace that would describe a container that is on no cluster network.
var errLocalOnly = cnm.E("", cnm.Forbidden,
	errors.New("the destination is not on a cluster network here; run dnet why on that host"))

// AnswerShared is Answer for a request from another host, which could be a worker. It looks up container names on
// cluster networks only. It returns a Forbidden error if the packet is for a container that is on no cluster network,
// directly or through a published port.
//
// An administrator host's question gets the same test packets as a question on this host, so that both get the same verdict. A
// worker's question gets none that leave the cluster's networks.
func AnswerShared(ctx context.Context, o diag.Options, q httpapi.Question, fromWorker bool) (httpapi.Explanation, error) {
	return explain(ctx, o, question{Question: q, sharedOnly: true, fromWorker: fromWorker})
}

// onClusterNetwork reports whether the endpoint belongs to a cluster network.
func (s *snapshot) onClusterNetwork(ep *cnm.Endpoint) bool { return s.isClusterNetwork(ep.NetworkID) }

func (s *snapshot) isClusterNetwork(id string) bool {
	n := s.Networks[id]
	return n != nil && n.Scope == cnm.Global
}

// mayReveal reports whether the answer may mention a network. Another host may learn only about cluster networks.
func (s *snapshot) mayReveal(networkID string) bool {
	return !s.SharedOnly || s.isClusterNetwork(networkID)
}

// isHidden reports whether the answer must not mention a sandbox, because another host has asked and the sandbox is on
// no cluster network.
func (s *snapshot) isHidden(sandboxID string) bool {
	return s.SharedOnly && !slices.ContainsFunc(s.Members[sandboxID], s.onClusterNetwork)
}
