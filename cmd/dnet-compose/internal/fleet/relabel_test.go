package fleet

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestRelabel(t *testing.T) {
	const body = `{"Labels":{"com.docker.compose.project.working_dir":%q},"Memory":9007199254740993}`

	for directory, want := range map[string]string{"/home/app": "/srv/app", "/other": "/other"} {
		var sent string
		docker := roundTripFunc(func(r *http.Request) (*http.Response, error) {
			text, err := io.ReadAll(io.LimitReader(r.Body, r.ContentLength))
			sent = string(text)
			return &http.Response{Body: http.NoBody}, err
		})

		request := httptest.NewRequest(http.MethodPost, "/v1.51/containers/create", strings.NewReader(fmt.Sprintf(body, directory)))
		reply, err := relabeler{docker: docker, checkout: "/home/app", onHosts: "/srv/app"}.RoundTrip(request)
		if err != nil || reply.Body.Close() != nil || sent != fmt.Sprintf(body, want) {
			t.Errorf("Docker gets %s, %v; want the directory %s", sent, err, want)
		}
	}
}
