package libnetwork_test

import (
	"fmt"
	"log"
	"os"
	"os/exec"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
)

// Containers reach each other only within a network. They stay connected when the controller stops, and the next controller
// finds them in its data directory.
func Example_restart() {
	data := must(os.MkdirTemp("", "example"))
	defer os.RemoveAll(data) //nolint:errcheck // a temporary directory
	controller := must(libnetwork.New(config.OptionDataDir(data)))

	blue := must(controller.NewNetwork("bridge", "blue", ""))
	red := must(controller.NewNetwork("bridge", "red", ""))
	connect := func(name string, network libnetwork.Network) (namespace, address string) {
		sandbox := must(controller.NewSandbox(name, libnetwork.OptionHostname(name)))
		endpoint := must(network.CreateEndpoint(name))
		check(endpoint.Join(sandbox))
		return sandbox.Key(), endpoint.Info().Iface().Address().IP.String()
	}
	web, _ := connect("web", blue)
	_, db := connect("db", blue)
	_, lonely := connect("lonely", red)
	fmt.Println("web reaches db:", reaches(web, db))

	controller.Stop()
	controller = must(libnetwork.New(config.OptionDataDir(data)))
	defer controller.Stop()
	fmt.Printf("after a restart: %d networks, %d sandboxes\n", len(controller.Networks()), len(controller.Sandboxes()))
	fmt.Println("web reaches db:", reaches(web, db))
	fmt.Println("web reaches lonely:", reaches(web, lonely))

	for _, sandbox := range controller.Sandboxes() {
		check(sandbox.Delete())
	}
	for _, network := range controller.Networks() {
		check(network.Delete())
	}
	// Output:
	// web reaches db: true
	// after a restart: 2 networks, 3 sandboxes
	// web reaches db: true
	// web reaches lonely: false
}

// reaches pings an address from a network namespace.
func reaches(namespace, address string) bool {
	return exec.Command("nsenter", "--net="+namespace, "busybox", "ping", "-c", "1", "-W", "2", address).Run() == nil
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
