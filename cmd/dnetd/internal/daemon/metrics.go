package daemon

import (
	"context"
	"net/http"

	"github.com/docker/libnetwork/internal/httpserver"
	"github.com/docker/libnetwork/internal/util/connlimit"
)

// maxScrapers limits the connections to the metrics listener. They have a limit of their own, because they need no
// authentication, and must not crowd out the API's clients.
const maxScrapers = 16

// listenForMetrics opens the listener that serves only the metrics, so that Prometheus needs no access to the API.
func listenForMetrics(ctx context.Context, at string) (listener, error) {
	a := address{network: tcpNetwork, where: at}
	l, err := listenTCP(ctx, a)
	if err != nil {
		return listener{}, err
	}

	limited := limitedListener{Listener: l, level: connlimit.New(maxScrapers), most: maxScrapers, plain: true}
	return listener{Listener: limited, name: a.String() + "/metrics", onlyMetrics: true}, nil
}

// restrictToMetrics passes only the requests for metrics on to the API.
func restrictToMetrics(api http.Handler, allowedHosts []string) http.Handler {
	routes := http.NewServeMux()
	routes.Handle("GET /metrics", api)
	return httpserver.Guard(routes, allowedHosts...)
}
