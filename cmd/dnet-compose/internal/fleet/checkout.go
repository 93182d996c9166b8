package fleet

import (
	"encoding/json"
	"net/http"
	"os"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
)

// EnvCheckout names the variable that makes several machines count as one checkout, as the fresh runners of a CI job.
const EnvCheckout = "DNET_CHECKOUT"

// CheckoutID identifies where the command's files come from. It is empty on a host whose daemon does not answer.
func (f *Fleet) CheckoutID() string {
	if name := os.Getenv(EnvCheckout); name != "" {
		return "name " + name
	}
	if f.FromCheckout {
		return f.MachineID()
	}

	return f.Self.ControllerID
}

// relabeler makes the label of each new container name the project's directory on the hosts, instead of the checkout.
// Compose lets no override change that label, by which a command tells projects of the same name apart.
type relabeler struct {
	docker            http.RoundTripper
	checkout, onHosts string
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

// LargeTransfer is the size, in bytes, from which a transfer is announced.
const LargeTransfer = 10e6
