package web

import (
	"cmp"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
)

const (
	// flowWindow is how long a flow is shown after its last connection.
	flowWindow = 5 * time.Minute
	// maxFlows is the maximum number of flows in a response. The web page cannot show more.
	maxFlows = 200
	// flowsFor is how long the flows are cached, since fetching them queries all hosts.
	flowsFor = 2 * time.Second
)

// recentFlows is the response of GET /flows.
type recentFlows struct {
	// Flows lists dropped flows first, and then the most frequent ones.
	Flows []httpapi.Flow `json:"flows"`
	// Total counts all recent flows, including those omitted from Flows.
	Total int                `json:"total"`
	Hosts []httpapi.FlowHost `json:"hosts"`
}

type flowCache struct {
	sync.Mutex
	last recentFlows
	at   time.Time
}

func (s *server) flows(r *http.Request) (recentFlows, error) {
	s.recent.Lock()
	defer s.recent.Unlock()
	if time.Since(s.recent.at) < flowsFor {
		return s.recent.last, nil
	}
	report, err := s.client.Flows(r.Context(), client.FlowFilter{Since: flowWindow})
	if err != nil {
		return recentFlows{}, err
	}
	order := []string{httpapi.FlowDropped, httpapi.FlowAudited, httpapi.FlowAllowed}
	slices.SortFunc(report.Flows, func(a, b httpapi.Flow) int {
		return cmp.Or(slices.Index(order, a.Verdict)-slices.Index(order, b.Verdict), cmp.Compare(b.Count, a.Count), cmp.Compare(a.ID, b.ID))
	})
	s.recent.last = recentFlows{Flows: report.Flows[:min(len(report.Flows), maxFlows)], Total: len(report.Flows), Hosts: report.Hosts}
	s.recent.at = time.Now()
	return s.recent.last, nil
}
