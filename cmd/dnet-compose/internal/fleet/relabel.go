package fleet

import (
	"encoding/json"
	"net/http"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
)

// relabeler makes the label of each new container name the project's directory on the hosts, instead of the checkout.
// Compose lets no override change that label, by which a command tells projects of the same name apart.
type relabeler struct {
	docker            http.RoundTripper
	checkout, onHosts string
}

// wrap returns the transport through which a host's Docker gets the right label.
func (l relabeler) wrap(docker http.RoundTripper) http.RoundTripper {
	if l.checkout == l.onHosts {
		return docker
	}
	l.docker = docker

	return l
}

// RoundTrip implements http.RoundTripper.
func (l relabeler) RoundTrip(r *http.Request) (*http.Response, error) {
	if !createsContainer(r) {
		return l.docker.RoundTrip(r)
	}

	relabeled, err := editBody(r, func(body []byte) ([]byte, error) { return l.relabel(body), nil })
	if err != nil {
		return nil, err
	}

	return l.docker.RoundTrip(relabeled)
}

// relabel changes the label in the body of a request that creates a container. It leaves any other body to Docker.
func (l relabeler) relabel(body []byte) []byte {
	var container map[string]json.RawMessage
	var labels map[string]string
	if json.Unmarshal(body, &container) != nil || json.Unmarshal(container["Labels"], &labels) != nil {
		return body
	}
	if labels[project.LabelWorkingDir] != l.checkout {
		return body
	}

	labels[project.LabelWorkingDir] = l.onHosts
	container["Labels"], _ = json.Marshal(labels) // strings always encode
	body, _ = json.Marshal(container)             // its values have been decoded from JSON

	return body
}
