package httpserver

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/feature/policy/flows"
	"github.com/docker/libnetwork/internal/netstate"
)

// maxFlowAnswer is the maximum size of one page of flows sent to another host, in bytes. Answers through the
// cluster store are limited to 256 KiB.
const maxFlowAnswer = 200 << 10

// flowPage returns the next page of this host's flows that match q.
func (s *Server) flowPage(q flowQuery, remote bool) (reply flowReply) {
	filter := flows.Filter{
		Selection: flows.Selection{Container: q.Container, Labels: q.For, Shared: remote},
		Network:   q.Network, Verdict: flows.Verdict(q.Verdict), Policy: q.Policy, Port: q.Port,
	}
	if q.Since > 0 {
		filter.Since = time.Now().Add(-q.Since)
	}
	found, more := s.engine.Flows.Flows(filter, q.After[cursorKey(s.engine.ID())])
	views, size := flowViews{s, q.For, make(map[string]string)}, 0
	for _, f := range found {
		view := views.flow(f)
		if remote {
			text, _ := json.Marshal(view) // cannot fail for this type
			if size += len(text); size > maxFlowAnswer && len(reply.Flows) > 0 {
				more = true
				break
			}
		}
		reply.Flows, reply.Sequence = append(reply.Flows, view), f.Sequence
	}
	reply.More = more
	return reply
}

// flowViews converts flows to their API form, for one request.
type flowViews struct {
	server   *Server
	selector map[string]string
	hosts    map[string]string // host names by ID
}

func (v flowViews) flow(f flows.Flow) httpapi.Flow {
	out := httpapi.Flow{
		From: v.end(f.From), To: v.end(f.To), Protocol: f.Protocol.String(), Port: f.Port,
		Verdict: string(f.Verdict), Policies: append([]string{}, f.Policies...), Count: f.Count, First: f.First, Last: f.Last, RecordType: f.RecordType,
	}
	switch f.Protocol {
	case 0:
		out.Protocol = httpapi.FlowLookup
	case netstate.ICMP:
		out.Protocol = "icmp"
	default:
	}
	// Derive the ID from the flow, so that the hosts at both ends compute the same one.
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %s %s %d %s", f.From.Identity(), f.To.Identity(), out.Protocol+f.RecordType, f.Port, f.Verdict))
	out.ID = fmt.Sprintf("%x", sum[:8])
	return out
}

func (v flowViews) end(e flows.End) httpapi.FlowEnd {
	out := httpapi.FlowEnd{Name: e.Address.String(), Address: e.Address, Domains: e.Names, Network: e.Network, Service: e.Service, IsHost: e.Host}
	switch c := e.Container; {
	case c != nil:
		if _, known := v.hosts[c.Node]; !known {
			v.hosts[c.Node] = v.server.flowHostName(c.Node)
		}
		out.Name, out.Container, out.Host, out.HostID, out.Selector = c.Name, c.ID, v.hosts[c.Node], c.Node, c.Selector(e.Network)
		if len(v.selector) > 0 {
			out.SelectedIn = c.NetworksWith(v.selector)
		}
	case len(e.Names) > 0:
		out.Name = e.Names[0]
	case e.Host:
		out.Name = whyHost
	}
	return out
}
