package httpserver

import (
	"context"
	"encoding/json"
	"time"

	"github.com/docker/libnetwork/httpapi"
)

// flowTime is how long to wait for other hosts to answer a flow request.
const flowTime = 3 * time.Second

// flowHosts returns the hosts to query for a flow request, starting with this one. Hosts that are down have their Error
// field set.
func (s *Server) flowHosts(r *request) ([]httpapi.FlowHost, error) {
	local, err := r.flag("local")
	out := []httpapi.FlowHost{{ID: s.engine.ID()}}
	if err != nil || s.engine.Shared == nil {
		return out, err
	}
	out[0].Name = s.flowHostName(s.engine.ID())
	if local {
		return out, nil
	}
	for _, h := range s.engine.Agent.Peers() {
		one := httpapi.FlowHost{ID: h.ID, Name: s.hostName(h.ID)}
		if h.Down() {
			one.Error = "it is down"
		}
		out = append(out, one)
	}
	return out, nil
}

// flowHostName returns the name of any cluster host, including this one, or "" outside a cluster.
func (s *Server) flowHostName(id string) string {
	switch {
	case s.engine.Shared == nil:
		return ""
	case id == s.engine.ID():
		for _, h := range s.engine.Shared.LastHosts() {
			if h.ID == id {
				return h.Name
			}
		}
	}
	return s.hostName(id)
}

// askFlows sends a flow request to the hosts, and returns one reply for each, in the same order.
func (s *Server) askFlows(ctx context.Context, hosts []httpapi.FlowHost, asked flowRequest) (out []flowReply) {
	var others []string
	for _, h := range hosts {
		if h.ID != s.engine.ID() && h.Error == "" {
			others = append(others, h.ID)
		}
	}
	var answers map[string]json.RawMessage
	var err error
	if len(others) > 0 {
		limited, cancel := context.WithTimeout(ctx, flowTime)
		defer cancel()
		answers, err = s.engine.Shared.Requests.Ask(limited, others, hostRequest{Flows: &asked}, others)
	}
	for _, h := range hosts {
		var reply flowReply
		var answer hostReply
		switch {
		case h.ID == s.engine.ID():
			reply = s.serveFlows(ctx, asked, false)
		case h.Error != "":
			reply.Error = h.Error
		case err != nil:
			reply.Error = err.Error()
		case answers[h.ID] == nil:
			reply.Error = "its daemon does not answer"
		case json.Unmarshal(answers[h.ID], &answer) != nil || answer.Flows == nil:
			reply.Error = "its answer cannot be read"
		default:
			reply = *answer.Flows
		}
		reply.ID, reply.Name, reply.Recordings = h.ID, h.Name, append([]httpapi.FlowRecording{}, reply.Recordings...)
		out = append(out, reply)
	}
	return out
}
