package engine_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/docker/libnetwork/engine"
)

// serveDriver answers one call of Docker's plugin protocol. The driver gives each container a veth pair, and the host a
// route to it. The engine allocates the address, moves the link into the container, and configures it.
func serveDriver(w http.ResponseWriter, r *http.Request) {
	var request struct {
		EndpointID string
		Interface  struct{ Address string }
	}
	_ = json.NewDecoder(r.Body).Decode(&request) // some calls have no body
	outer := "out" + engine.ShortID(request.EndpointID)
	inner := "in" + engine.ShortID(request.EndpointID)

	reply := `{}`
	var commands [][]string
	switch r.URL.Path {
	case "/Plugin.Activate":
		reply = `{"Implements": ["NetworkDriver"]}`
	case "/NetworkDriver.GetCapabilities":
		reply = `{"Scope": "local"}`
	case "/NetworkDriver.CreateEndpoint":
		address, _, _ := net.ParseCIDR(request.Interface.Address)
		commands = [][]string{
			{"link", "add", outer, "up", "type", "veth", "peer", "name", inner},
			{"address", "add", "10.88.7.1", "peer", address.String(), "dev", outer},
		}
	case "/NetworkDriver.Join":
		reply = fmt.Sprintf(`{"InterfaceName": {"SrcName": %q, "DstPrefix": "eth"}, "Gateway": "10.88.7.1"}`, inner)
	case "/NetworkDriver.DeleteEndpoint":
		commands = [][]string{{"link", "delete", outer}}
	}

	for _, arguments := range commands {
		if out, err := exec.Command("ip", arguments...).CombinedOutput(); err != nil {
			http.Error(w, fmt.Sprintf("%v: %s", err, out), http.StatusInternalServerError)
			return
		}
	}
	_, _ = fmt.Fprint(w, reply) // the engine reports a lost reply
}

// A driver of your own is a plugin, which the program itself can serve. The socket's name is the driver's name.
func ExampleWithDriver() {
	const sockets = "/run/example-plugins"
	if err := os.MkdirAll(sockets, 0o700); err != nil {
		log.Fatal(err)
	}
	listener, err := net.Listen("unix", filepath.Join(sockets, "direct.sock"))
	if err != nil {
		log.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(serveDriver), ReadHeaderTimeout: time.Minute}
	go server.Serve(listener) //nolint:errcheck // it ends with Close
	defer server.Close()      //nolint:errcheck // the program ends

	ctx := context.Background()
	e, err := engine.Open(ctx, engine.Config{Plugins: engine.PluginOptions{SocketFolders: []string{sockets}}})
	if err != nil {
		log.Fatal(err)
	}
	defer e.Close()

	wired, err := e.EnsureNetwork(ctx, "wired", engine.WithDriver("direct"), engine.WithSubnet("10.88.7.0/24"))
	if err != nil {
		log.Fatal(err)
	}
	defer e.DeleteNetwork(ctx, wired) //nolint:errcheck // the program ends

	probe, err := e.AddContainer(ctx, "probe", engine.WithNetwork(wired))
	if err != nil {
		log.Fatal(err)
	}
	defer probe.Delete(ctx) //nolint:errcheck // the program ends

	err = probe.Command(ctx, "busybox", "ping", "-c1", "-w30", "10.88.7.1").Run()
	fmt.Println(probe.Addresses(), "reaches the host:", err == nil)
	// Output: [10.88.7.2] reaches the host: true
}
