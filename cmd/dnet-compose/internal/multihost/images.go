package multihost

import (
	"net/http"
	"slices"
	"strings"
)

// routeImageRequest handles the requests about images, including builds and logins to registries. isHandled is false
// for all others, for pruning, and for changes if there is no local Docker.
func (d *Docker) routeImageRequest(r *http.Request, route string) (_ *http.Response, isHandled bool, _ error) {
	kind, rest, _ := strings.Cut(strings.TrimPrefix(route, "/"), "/")

	if image, inspects := strings.CutSuffix(rest, "/json"); inspects && kind == "images" && r.Method == http.MethodGet {
		reply, err := d.inspectImage(r, image)
		return reply, true, err
	}

	// BuildKit's clients use /session and /grpc, or call gRPC methods directly.
	isGRPC := r.ProtoMajor == 2 && strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc")
	isAboutImages := isGRPC || slices.Contains([]string{"images", "build", "session", "grpc", "auth", "distribution"}, kind)
	prunes := r.Method == http.MethodPost && rest == "prune"
	if !isAboutImages || prunes || d.local == nil {
		return nil, false, nil
	}

	reply, err := d.local.send(r)
	return reply, true, err
}

// inspectImage first asks the local Docker, to which a pull or a build has gone. It then asks the hosts whose
// containers use the image before the others, because a tag can differ between hosts.
func (d *Docker) inspectImage(r *http.Request, image string) (*http.Response, error) {
	index, err := d.currentIndex(r.Context())
	if err != nil {
		return nil, err
	}

	var first, others []*host
	if d.local != nil {
		first = append(first, d.local)
	}
	for _, h := range d.responsiveHosts() {
		uses := func(c container) bool { return c.host == h && field[string](c.entry, "Image") == image }
		if slices.ContainsFunc(index, uses) {
			first = append(first, h)
		} else {
			others = append(others, h)
		}
	}
	return d.askInTurn(r, append(first, others...))
}
