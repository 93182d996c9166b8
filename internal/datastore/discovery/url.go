package discovery

import (
	"errors"
	"fmt"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

// Source is a parsed discovery URL: a static node list or a store.
type Source struct {
	// Static is the node list of a nodes:// URL.
	Static Static
	// Provider and Address identify the store if the URL is not a nodes:// URL. Provider is a provider name of package
	// datastore, and Address is passed to its Open function.
	Provider, Address string
}

// DefaultPath is the default key prefix under which nodes register in a store. Early libnetwork releases used the same
// prefix.
const DefaultPath = "docker/nodes"

// ParseSource parses a URL such as nodes://192.0.2.[1-20]:2377,node21:2377, or provider://host:port/path with one of
// the given providers. The path is the store's key prefix, and defaults to DefaultPath. Anything else is an Invalid
// error.
func ParseSource(text string, providers ...string) (Source, error) {
	const op = "node discovery"
	scheme, rest, ok := strings.Cut(strings.TrimSpace(text), "://")
	if !ok || rest == "" {
		return Source{}, cnm.E(op, cnm.Invalid, errors.New("source: is not a URL such as nodes://192.0.2.[1-20]:2377 or etcd://192.0.2.1:2379"))
	}
	if scheme == "nodes" {
		list, err := ParseStatic(rest)
		return Source{Static: list}, cnm.Wrap(op, err)
	}
	for _, provider := range providers {
		if scheme != provider {
			continue
		}
		servers, path, _ := strings.Cut(rest, "/")
		if path = strings.Trim(path, "/"); path == "" {
			path = DefaultPath
		}
		return Source{Provider: provider, Address: servers + "/" + path}, nil
	}
	return Source{}, cnm.E(op, cnm.Invalid, fmt.Errorf("source: kind %q is unknown; want one of %q", scheme, append([]string{"nodes"}, providers...)))
}
