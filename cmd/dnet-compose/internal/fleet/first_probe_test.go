package fleet

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/internal/cnm"
)

// createRecorder is a Docker that has one image, and records the body of a request to create a container.
type createRecorder struct{ imageCheck, created string }

func (d *createRecorder) RoundTrip(r *http.Request) (*http.Response, error) {
	reply := &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}

	switch r.URL.Path {
	case "/images/example.com/app:1/json":
		reply.Body = io.NopCloser(strings.NewReader(`{"Config": {"Healthcheck": ` + d.imageCheck + `}}`))
	case composeAPI + "/containers/create":
		body, err := io.ReadAll(io.LimitReader(r.Body, r.ContentLength))
		d.created = string(body)
		return reply, err
	default:
		reply.StatusCode = http.StatusNotFound
	}

	return reply, nil
}

func TestFirstProbe(t *testing.T) {
	const (
		single = `"com.docker.compose.project":"app","com.docker.compose.service":"web","` + project.LabelHash + `":"1"`
		fast   = `"StartInterval":500000000,"StartPeriod":`
	)
	backend := single + `,"dnet.service":"web"`

	tests := []struct{ name, labels, own, inherited, want string }{
		{"Docker's interval", backend, `{"Test":["CMD","x"]}`, "null", `{` + fast + `30000000000,"Test":["CMD","x"]}`},
		{"the image's check", backend, "null", `{"Test":["CMD","x"],"Interval":9000000000}`, `{` + fast + `9000000000}`},
		{
			"a start period", backend, `{"Retries":2,"StartPeriod":1000000000}`, `{"Test":["CMD","x"]}`,
			`{"Retries":2,` + fast + `6000000000}`,
		},
		{name: "the user's start_interval", labels: backend, own: `{"Test":["CMD","x"],"StartInterval":7}`, inherited: "null"},
		{name: "the image's start_interval", labels: backend, own: `{"Test":["CMD","x"]}`, inherited: `{"StartInterval":7}`},
		{name: "a short interval", labels: backend, own: `{"Test":["CMD","x"],"Interval":100000000}`, inherited: "null"},
		{name: "no check", labels: backend, own: "null", inherited: "null"},
		{name: "a disabled check", labels: backend, own: `{"Test":["NONE"]}`, inherited: `{"Test":["CMD","x"]}`},
		{"a successor", strings.Replace(single, "web", "db", 1), `{"Test":["CMD","x"]}`, "null", `{` + fast + `30000000000,"Test":["CMD","x"]}`},
		{name: "a named replica", labels: strings.Replace(single, "web", "member", 1), own: `{"Test":["CMD","x"],"Interval":7}`, inherited: "null"},
		{name: "frequent probes", labels: single, own: `{"Test":["CMD","x"],"Interval":5000000000}`, inherited: "null"},
		{name: "a late start_interval", labels: backend, own: `{"Test":["CMD","x"],"StartPeriod":7,"StartInterval":9000000000}`, inherited: "null"},
		{name: "no backend", labels: single, own: `{"Test":["CMD","x"]}`, inherited: "null"},
		{name: "docker run", labels: `"dnet.service":"web"`, own: `{"Test":["CMD","x"]}`, inherited: "null"},
	}

	probedSoon := []string{"a short interval", "frequent probes"}

	for _, test := range tests {
		withCheck := func(check string) string {
			return `{"Future":9007199254740993,"Healthcheck":` + check + `,"Image":"example.com/app:1","Labels":{` + test.labels + `}}`
		}
		want := withCheck(test.own)
		if test.want != "" {
			want = withCheck(test.want)
		}

		docker := &createRecorder{imageCheck: test.inherited}
		h := &Host{Link: link{Docker: docker}, projectName: "app"}
		h.Gate = &gate{host: h}
		h.Gate.ExpectSuccessors(map[string]survey.Expectation{"db": {}}, []string{"member"})

		err := h.Do(t.Context(), http.MethodPost, composeAPI+"/containers/create?name=x", strings.NewReader(withCheck(test.own)))

		created := strings.Replace(docker.created, `,"`+cnm.LabelHoldUntilHealthy+`":"true"`, "", 1)
		if holds := test.want != "" || slices.Contains(probedSoon, test.name); (created != docker.created) != holds {
			t.Errorf("%s: Docker gets %s; want the label of the hold: %t", test.name, docker.created, holds)
		}
		if err != nil || !reflect.DeepEqual(decodeBody(t, created), decodeBody(t, want)) {
			t.Errorf("%s: Docker gets\n%s, %v; want\n%s", test.name, created, err, want)
		}
	}
}

// decodeBody decodes JSON without rounding its numbers.
func decodeBody(t *testing.T, body string) (decoded map[string]any) {
	decoder := json.NewDecoder(strings.NewReader(body))
	decoder.UseNumber()
	if err := decoder.Decode(&decoded); err != nil {
		t.Fatal(err)
	}

	return decoded
}

// healthyContainer is a Docker and an agent with one container, which an early probe has found healthy.
type healthyContainer struct {
	agent.Host
	age   time.Duration
	ports []agent.Port
}

func (c healthyContainer) ListListeningPorts(context.Context, int) ([]agent.Port, error) {
	return c.ports, nil
}

func (c healthyContainer) RoundTrip(*http.Request) (*http.Response, error) {
	now := time.Now().UTC()
	details := Details{State: survey.State{Status: "running", Pid: 7, StartedAt: now.Add(-c.age)}}
	details.State.Health.Status = "healthy"
	details.Config.Healthcheck = probeSchedule{StartInterval: startInterval, StartPeriod: 10 * time.Second}
	details.Config.Labels = map[string]string{project.LabelProject: "app", project.LabelComposeService: "db", project.LabelHash: "1"}
	text, err := json.Marshal(details)

	header := http.Header{"Date": {now.Format(http.TimeFormat)}}

	return &http.Response{StatusCode: http.StatusOK, Header: header, Body: io.NopCloser(bytes.NewReader(text))}, err
}

func TestEarlyProbeCountsOnceTheSuccessorListens(t *testing.T) {
	for _, test := range []struct {
		container healthyContainer
		former    []string
		want      string
	}{
		{healthyContainer{}, []string{"5432/tcp"}, "starting"},
		{healthyContainer{ports: []agent.Port{{Protocol: "tcp", Number: 5432}}}, []string{"5432/tcp"}, "healthy"},
		{healthyContainer{age: 12 * time.Second}, []string{"5432/tcp"}, "healthy"},
		{healthyContainer{}, nil, "healthy"},
	} {
		h := &Host{Link: link{Docker: test.container, Agent: test.container}, projectName: "app"}
		h.Gate = &gate{host: h}
		h.Gate.ExpectSuccessors(map[string]survey.Expectation{"db": {Former: test.former}}, nil)

		if got, err := h.Inspect(t.Context(), "c1"); err != nil || got.State.Health.Status != test.want {
			t.Errorf("%+v: the container is %s, %v", test, got.State.Health.Status, err)
		}
	}
}
