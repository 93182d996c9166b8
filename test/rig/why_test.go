package rig_test

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/httpserver"
)

// A host must make test connections when an administrator host asks, but the etcd members must refuse the same request from
// a worker.
func TestWhyConnectsForNoWorker(t *testing.T) {
	runSite(t, func(s *site) {
		httpserver.New(httpserver.Options{
			Engine: s.admin.Engine,
			ExplainShared: func(_ context.Context, q httpapi.Question, _ bool) (out httpapi.Explanation, _ error) {
				if q.Connect == nil || *q.Connect {
					out.Tried = 1
				}
				return out, nil
			},
		}).AnswerHosts()
		to, request := []string{s.admin.ID()}, json.RawMessage(`{"why": {"from": "host", "to": "host", "port": 80, "protocol": "tcp", "connect": true}}`)
		answers, err := s.other.Shared.Requests.Ask(s.t.Context(), to, request, to)
		s.must(err)
		if !strings.Contains(string(answers[to[0]]), `"tried":1`) {
			s.t.Errorf("the answer to an administrator host is %s; want a connection", answers)
		}
		if answers, err := s.worker.Shared.Requests.Ask(s.t.Context(), to, request, to); err == nil {
			s.t.Errorf("the store has passed on a worker's request, with the answer %s", answers)
		}
	})
}
