package engine_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os/exec"

	"github.com/docker/libnetwork/engine"
)

// must ends an example after an error.
func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// The first call creates the network, and later calls find it. An option that contradicts it is an error.
func ExampleEngine_EnsureNetwork() {
	ctx := context.Background()
	e := must(engine.Open(ctx, engine.Config{}))
	defer e.Close()

	created := must(e.EnsureNetwork(ctx, "back", engine.WithSubnet("10.88.2.0/24"), engine.WithInternal()))
	defer e.DeleteNetwork(ctx, created) //nolint:errcheck // the program ends

	found := must(e.EnsureNetwork(ctx, "back"))
	fmt.Println(found.ID == created.ID, found.Subnets4[0].Gateway, found.Internal)

	_, err := e.EnsureNetwork(ctx, "back", engine.WithSubnet("10.88.3.0/24"))
	fmt.Println(errors.Is(err, engine.Exists))
	// Output:
	// true 10.88.2.1/24 true
	// true
}

// A container gets a static address, and a second name.
func ExampleWithAddress() {
	ctx := context.Background()
	e := must(engine.Open(ctx, engine.Config{}))
	defer e.Close()
	data := must(e.EnsureNetwork(ctx, "data", engine.WithSubnet("10.88.4.0/24")))
	defer e.DeleteNetwork(ctx, data) //nolint:errcheck // the program ends

	postgres := must(e.AddContainer(ctx, "postgres", engine.WithNetwork(data, engine.WithAddress("10.88.4.9"), engine.WithAlias("db"))))
	defer postgres.Delete(ctx) //nolint:errcheck // the program ends

	fmt.Println(must(e.Resolve(postgres, "db")).Addresses)
	// Output: [10.88.4.9]
}

// The engine chooses an address and a host port, and the container reports them.
func ExampleContainer_Ports() {
	ctx := context.Background()
	e := must(engine.Open(ctx, engine.Config{}))
	defer e.Close()
	front := must(e.EnsureNetwork(ctx, "front", engine.WithSubnet("10.88.5.0/24")))
	defer e.DeleteNetwork(ctx, front) //nolint:errcheck // the program ends

	preview := must(e.AddContainer(ctx, "preview", engine.WithNetwork(front), engine.Publish("127.0.0.1:9000-9099:80")))
	defer preview.Delete(ctx) //nolint:errcheck // the program ends

	port := preview.Ports()[0]
	fmt.Println(preview.Addresses(), preview.Endpoints()[0].Interface, port.HostIP, port.HostPort)
	// Output: [10.88.5.2] eth0 127.0.0.1 9000
}

// A container moves from one network to another while it runs.
func ExampleContainer_Connect() {
	ctx := context.Background()
	e := must(engine.Open(ctx, engine.Config{}))
	defer e.Close()
	staging := must(e.EnsureNetwork(ctx, "staging", engine.WithSubnet("10.88.8.0/24")))
	live := must(e.EnsureNetwork(ctx, "live", engine.WithSubnet("10.88.9.0/24")))
	app := must(e.AddContainer(ctx, "app", engine.WithNetwork(staging)))

	if err := errors.Join(app.Connect(ctx, live), app.Disconnect(ctx, staging)); err != nil {
		log.Fatal(err)
	}
	fmt.Println(app.Addresses())

	fmt.Println(errors.Join(app.Delete(ctx), e.DeleteNetwork(ctx, staging), e.DeleteNetwork(ctx, live)))
	// Output:
	// [10.88.9.2]
	// <nil>
}

// Someone deletes a container's default route, and Repair restores it.
func ExampleEngine_Repair() {
	ctx := context.Background()
	e := must(engine.Open(ctx, engine.Config{}))
	defer e.Close()
	office := must(e.EnsureNetwork(ctx, "office", engine.WithSubnet("10.88.10.0/24")))
	defer e.DeleteNetwork(ctx, office) //nolint:errcheck // the program ends
	desk := must(e.AddContainer(ctx, "desk", engine.WithNetwork(office)))
	defer desk.Delete(ctx) //nolint:errcheck // the program ends

	must(exec.Command("nsenter", "--net="+desk.Namespace(), "ip", "route", "delete", "default").Output())
	fmt.Println("differences:", len(must(e.Repair(ctx, engine.RepairOptions{}))))
	fmt.Printf("%.22s\n", must(desk.Command(ctx, "ip", "route", "show", "default").Output()))
	// Output:
	// differences: 1
	// default via 10.88.10.1
}
