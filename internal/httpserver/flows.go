package httpserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/feature/policy/flows"
)

func flowRoutes() []route {
	local := param[bool]("local", "Only this host. The default is all hosts of the cluster.")
	return []route{
		{
			method: "GET", path: "/flows", summary: "list the connections and drops that the hosts have seen",
			query: []parameter{
				byContainer(), byNetwork(), local,
				param[string]("for", `Only the containers with these labels, as in "app=web,tier=front".`),
				param[string]("verdict", `Only flows with this verdict: "allowed", "dropped" or "audited".`),
				param[string]("policy", "Only flows that this policy decided."),
				param[uint16]("port", "Only flows to this port."),
				param[string]("since", `Only flows with a connection within this time, as in "5m".`),
				param[string]("after", "The cursor of an earlier report. Only flows that have changed since."),
			},
			out: httpapi.FlowReport{}, status: 200, handle: (*Server).listFlows,
		},
		{
			method: "POST", path: "/flows/recordings", summary: "start or renew a recording of connections, on all hosts", query: []parameter{local},
			in: body[httpapi.FlowRecording], out: []httpapi.FlowHost{}, status: 200, handle: (*Server).recordFlows,
		},
		{
			method: "DELETE", path: "/flows/recordings/{recording}", summary: "stop a recording; what it has seen stays", query: []parameter{local},
			out: []httpapi.FlowHost{}, status: 200, handle: (*Server).stopFlows,
		},
	}
}

// flowRequest asks a host to start or stop recording its containers' connections (flows), or to list the recorded ones.
// One of Record, Stop and List is set.
type flowRequest struct {
	Record *httpapi.FlowRecording `json:"record,omitempty"`
	Stop   string                 `json:"stop,omitempty"`
	List   *flowQuery             `json:"list,omitempty"`
}

type flowQuery struct {
	Container string            `json:"container,omitempty"`
	For       map[string]string `json:"for,omitempty"`
	Network   string            `json:"network,omitempty"`
	Verdict   string            `json:"verdict,omitempty"`
	Policy    string            `json:"policy,omitempty"`
	Port      uint16            `json:"port,omitempty"`
	// Since is the maximum age of the flows to return. It is a duration because the hosts' clocks may differ.
	Since time.Duration `json:"since,omitempty"`
	// After maps each shortened host ID to the sequence number of the last flow already received from that host.
	After map[string]uint64 `json:"after,omitempty"`
}

type flowReply struct {
	httpapi.FlowHost
	Flows []httpapi.Flow `json:"flows,omitempty"`
	// Sequence is the sequence number of the last flow returned. More is true if further flows follow.
	Sequence uint64 `json:"sequence,omitempty"`
	More     bool   `json:"more,omitempty"`
}

func (r *request) flowQuery() (q flowQuery, err error) {
	q = flowQuery{Container: r.query.Get("container"), Network: r.query.Get("network"), Verdict: r.query.Get("verdict"), Policy: r.query.Get("policy")}
	if !slices.Contains([]string{"", httpapi.FlowAllowed, httpapi.FlowDropped, httpapi.FlowAudited}, q.Verdict) {
		return q, invalid("verdict %q: want allowed, dropped or audited", q.Verdict)
	}
	if text := r.query.Get("for"); text != "" {
		if q.For, err = cnm.ParseSelector(text); err != nil {
			return q, err
		}
	}
	if text := r.query.Get("port"); text != "" {
		port, err := strconv.ParseUint(text, 10, 16)
		q.Port = uint16(port)
		if err != nil || port == 0 {
			return q, invalid("port %q: want a number from 1 to 65535", text)
		}
	}
	if text := r.query.Get("since"); text != "" {
		if q.Since, err = time.ParseDuration(text); err != nil || q.Since <= 0 {
			return q, invalid("since %q: want a positive duration, such as 5m", text)
		}
	}
	q.After = make(map[string]uint64)
	for part := range strings.FieldsFuncSeq(r.query.Get("after"), func(c rune) bool { return c == ',' }) {
		id, number, _ := strings.Cut(part, ":")
		if q.After[id], err = strconv.ParseUint(number, 10, 64); err != nil {
			return q, invalid("query \"after\": value %q: want the cursor of an earlier report", r.query.Get("after"))
		}
	}
	return q, nil
}

func (s *Server) listFlows(r *request) (any, error) {
	q, err := r.flowQuery()
	if err != nil {
		return nil, err
	}
	hosts, err := s.flowHosts(r)
	if err != nil {
		return nil, err
	}
	out := httpapi.FlowReport{Flows: []httpapi.Flow{}}
	for _, reply := range s.askFlows(r.Context(), hosts, flowRequest{List: &q}) {
		out.Flows, out.Hosts, out.More = append(out.Flows, reply.Flows...), append(out.Hosts, reply.FlowHost), out.More || reply.More
		if reply.Sequence > 0 {
			q.After[cursorKey(reply.ID)] = reply.Sequence
		}
	}
	out.Compact()
	var cursor []string
	for _, id := range slices.Sorted(maps.Keys(q.After)) {
		cursor = append(cursor, fmt.Sprintf("%s:%d", id, q.After[id]))
	}
	out.Cursor = strings.Join(cursor, ",")
	return out, nil
}

// cursorKey shortens a host ID to at most 12 characters. This keeps the pagination cursor of a flow report short, as
// the cursor has an entry for every host.
func cursorKey(hostID string) string { return hostID[:min(len(hostID), 12)] }

func checkRecording(in httpapi.FlowRecording) error {
	if named, _ := regexp.MatchString(`^[\w-]{1,63}$`, in.Name); !named {
		return invalid("recording %q: want a name of 1 to 63 letters, digits, '-' and '_'", in.Name)
	}
	if longest := int(flows.LongestRecording.Seconds()); in.Seconds < 1 || in.Seconds > longest {
		return invalid("recording %q: %d seconds: want 1 to %d (a week)", in.Name, in.Seconds, longest)
	}
	return cnm.CheckSelector(in.For)
}

func (s *Server) recordFlows(r *request) (any, error) {
	in := r.body.(*httpapi.FlowRecording)
	if err := checkRecording(*in); err != nil {
		return nil, err
	}
	return s.tellFlows(r, flowRequest{Record: in})
}

func (s *Server) stopFlows(r *request) (any, error) {
	return s.tellFlows(r, flowRequest{Stop: r.PathValue("recording")})
}

// tellFlows asks the hosts to start or stop recording flows. It fails only if all of them fail.
func (s *Server) tellFlows(r *request, asked flowRequest) (any, error) {
	hosts, err := s.flowHosts(r)
	if err != nil {
		return nil, err
	}
	var out []httpapi.FlowHost
	for _, reply := range s.askFlows(r.Context(), hosts, asked) {
		out = append(out, reply.FlowHost)
	}
	if !slices.ContainsFunc(out, func(h httpapi.FlowHost) bool { return h.Error == "" }) {
		return nil, cnm.E("", cnm.Unavailable, errors.New(out[0].Error))
	}
	return out, nil
}

// serveFlows handles a request to record or list connections on this host. A request from another host covers only
// containers in cluster networks, because it may come from a worker, which is less trusted.
func (s *Server) serveFlows(ctx context.Context, asked flowRequest, remote bool) (reply flowReply) {
	feature := s.engine.Flows
	// If the request comes from another host, add a suffix to the recording's name. Other hosts then cannot replace or
	// stop a recording that was started locally.
	name := func(text string) string {
		if remote {
			return text + remoteRecording
		}
		return text
	}
	var err error
	switch in := asked.Record; {
	case in != nil:
		if err = checkRecording(*in); err == nil {
			err = feature.Record(ctx, flows.Recording{
				Name: name(in.Name), Selection: flows.Selection{Container: in.Container, Labels: in.For, Shared: remote},
				Until: time.Now().Add(time.Duration(in.Seconds) * time.Second),
			})
		}
	case asked.Stop != "":
		feature.StopRecording(ctx, name(asked.Stop))
		feature.StopRecording(ctx, asked.Stop+remoteRecording)
	case asked.List != nil:
		reply = s.flowPage(*asked.List, remote)
	}
	counters, countErr := feature.Counters(ctx)
	if err = cmp.Or(err, countErr); err != nil {
		reply.Error = err.Error()
	}
	reply.Missed, reply.Recordings = counters.Missed(), []httpapi.FlowRecording{}
	for _, r := range feature.Recordings() {
		if r.Shared || !remote {
			reply.Recordings = append(reply.Recordings, httpapi.FlowRecording{
				Name: strings.TrimSuffix(r.Name, remoteRecording), Container: r.Container, For: r.Labels, Seconds: int(time.Until(r.Until).Seconds()) + 1,
			})
		}
	}
	return reply
}

const remoteRecording = "@cluster"
