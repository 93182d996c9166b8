package fleet

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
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
		{name: "no backend", labels: single, own: `{"Test":["CMD","x"]}`, inherited: "null"},
		{name: "docker run", labels: `"dnet.service":"web"`, own: `{"Test":["CMD","x"]}`, inherited: "null"},
	}

	for _, test := range tests {
		withCheck := func(check string) string {
			return `{"Future":9007199254740993,"Healthcheck":` + check + `,"Image":"example.com/app:1","Labels":{` + test.labels + `}}`
		}
		want := withCheck(test.own)
		if test.want != "" {
			want = withCheck(test.want)
		}

		docker := &createRecorder{imageCheck: test.inherited}
		h := &Host{Link: link{Docker: docker}}
		h.Gate = &gate{host: h}

		err := h.Do(t.Context(), http.MethodPost, composeAPI+"/containers/create?name=x", strings.NewReader(withCheck(test.own)))
		if err != nil || docker.created != want {
			t.Errorf("%s: Docker gets\n%s, %v; want\n%s", test.name, docker.created, err, want)
		}
	}
}
