package fleet

import (
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/console"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
	"github.com/docker/libnetwork/internal/cnm"
)

// serveMachine returns the address of a socket that answers as the Docker and the dnet daemon of a machine.
func serveMachine(t *testing.T, name string) string {
	socket := filepath.Join(t.TempDir(), "s")
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}

	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(map[string]string{"Name": name})
	})}}
	server.Start()
	t.Cleanup(server.Close)

	return "unix://" + socket
}

// connectTo connects a fleet whose only host has a Docker address.
func connectTo(t *testing.T, address string) (*Fleet, error) {
	daemon, err := client.New(serveMachine(t, "daemon"))
	if err != nil {
		t.Fatal(err)
	}

	p := surveytest.Place(t, projecttest.Load(t, "services: {web: {image: x}, db: {image: x}}"), "second="+address+" web db")
	config := Config{Console: &console.Console{}, Programs: System{}, Local: agent.NewFileReader(), Daemon: daemon, IsInDirectory: true}

	f := New(p, config)
	t.Cleanup(f.Close)

	const needsDaemons = false
	return f, f.Connect(t.Context(), "", nil, needsDaemons)
}

func TestOwnDockerAddress(t *testing.T) {
	own, _ := os.Hostname()

	f, err := connectTo(t, serveMachine(t, own))
	if err != nil || len(f.Hosts) != 1 {
		t.Fatal(err, f.UnreachableError())
	}
	if h := f.Hosts[0]; !h.HasCheckout || h.Link.Agent != f.Local {
		t.Errorf("the host is %+v", h)
	}
}

func TestOtherDockerAddress(t *testing.T) {
	_, err := connectTo(t, serveMachine(t, "another-machine"))
	if !errors.Is(err, cnm.Invalid) || !strings.HasSuffix(err.Error(), "to: second=ssh://another-machine web db") {
		t.Errorf("a forwarded socket gives %v", err)
	}
}
