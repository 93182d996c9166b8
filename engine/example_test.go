package engine_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"net/netip"
	"os"
	"time"

	"github.com/docker/libnetwork/engine"
)

// Two containers on a network. The second asks the first, by name.
func Example() {
	ctx := context.Background()
	e, err := engine.Open(ctx, engine.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer e.Close()

	web, err := e.EnsureNetwork(ctx, "web", engine.WithSubnet("10.88.0.0/24"))
	if err != nil {
		log.Fatal(err)
	}
	www, err := e.AddContainer(ctx, "www", engine.WithNetwork(web), engine.Publish("8080:80"))
	if err != nil {
		log.Fatal(err)
	}
	client, err := e.AddContainer(ctx, "client", engine.WithNetwork(web, engine.WithAddress("10.88.0.77")))
	if err != nil {
		log.Fatal(err)
	}
	answer, err := client.Command(ctx, "getent", "hosts", "www").Output()
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s", answer)
	for _, port := range www.Ports() {
		fmt.Println(netip.AddrPortFrom(port.HostIP, port.HostPort), "of the host is port", port.Port, "of", www.ID())
	}

	// What is made stays when the program ends, unless it is deleted.
	for _, container := range []*engine.Container{www, client} {
		if err := container.Delete(ctx); err != nil {
			log.Fatal(err)
		}
	}
	if err := e.DeleteNetwork(ctx, web); err != nil {
		log.Fatal(err)
	}
	// Output:
	// 10.88.0.2       www
	// 0.0.0.0:8080 of the host is port 80 of www
	// [::]:8080 of the host is port 80 of www
}

// What an engine has made stays when it is closed, and the next one finds it.
func ExampleEngine_Container() {
	ctx := context.Background()
	open := func() *engine.Engine {
		e, err := engine.Open(ctx, engine.Config{})
		if err != nil {
			log.Fatal(err)
		}
		return e
	}
	e := open()
	network, err := e.EnsureNetwork(ctx, "stays")
	if err != nil {
		log.Fatal(err)
	}
	if _, err := e.AddContainer(ctx, "db", engine.WithNetwork(network)); err != nil {
		log.Fatal(err)
	}
	e.Close()

	e = open()
	defer e.Close()
	db, err := e.Container("db")
	if err != nil {
		log.Fatal(err)
	}
	if network, err = e.EnsureNetwork(ctx, "stays"); err != nil { // the same one
		log.Fatal(err)
	}
	fmt.Println(db.ID(), "is still in", network.Name, "as", db.Endpoints()[0].Interface)
	if err := db.Delete(ctx); err != nil {
		log.Fatal(err)
	}
	if err := e.DeleteNetwork(ctx, network); err != nil {
		log.Fatal(err)
	}
	// Output: db is still in stays as eth0
}

// A reader that begins at zero gets the events that are remembered, and then each new one.
func ExampleEngine_Events() {
	ctx := context.Background()
	e, err := engine.Open(ctx, engine.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer e.Close()
	network, err := e.EnsureNetwork(ctx, "short")
	if err != nil {
		log.Fatal(err)
	}
	if err := e.DeleteNetwork(ctx, network); err != nil {
		log.Fatal(err)
	}
	for event := range e.Events(ctx, 0) {
		fmt.Println(event.Type, event.Name, event.Action)
		if event.Action == "delete" {
			break
		}
	}
	// Output:
	// network short create
	// network short delete
}

// Two containers behind one name and one address, which all hosts publish. One that is drained gets no new connections, and can go when
// the open ones have ended.
func ExampleEngine_DrainMember() {
	ctx := context.Background()
	e, err := engine.Open(ctx, engine.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer e.Close()
	shop, err := e.EnsureNetwork(ctx, "shop")
	if err != nil {
		log.Fatal(err)
	}
	var old *engine.Container
	for _, name := range []string{"new", "old"} {
		old, err = e.AddContainer(ctx, name, engine.WithNetwork(shop, engine.WithService("web"), engine.PublishService("8080:80")))
		if err != nil {
			log.Fatal(err)
		}
		defer old.Delete(ctx) //nolint:errcheck // the program ends
	}
	if err := e.DrainMember(ctx, old.Endpoints()[0], time.Minute); err != nil {
		log.Fatal(err)
	}
	for {
		web := e.Services(ctx, shop)[0]
		if web.Draining() == 0 {
			fmt.Println(web.Ready(), "of", len(web.Members), "members are ready")
			break
		}
		time.Sleep(10 * time.Millisecond)
	}
	// Output: 1 of 2 members are ready
}

// A program of the host sees the container's network, hosts and resolv.conf, and is used like one of os/exec.
func ExampleContainer_Command() {
	ctx := context.Background()
	e, err := engine.Open(ctx, engine.Config{Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		log.Fatal(err)
	}
	defer e.Close()
	lone, err := e.AddContainer(ctx, "lone", engine.WithHostname("inside"), engine.WithHost("far", "192.0.2.7"), engine.Replace())
	if err != nil {
		log.Fatal(err)
	}
	defer lone.Delete(ctx) //nolint:errcheck // the next run replaces it

	command := lone.Command(ctx, "sh", "-c", "uname -n; getent hosts far")
	command.Stdout = os.Stdout
	if err := command.Run(); err != nil {
		log.Fatal(err)
	}
	// Output:
	// inside
	// 192.0.2.7       far
}

// An option is a function that changes a draft: a program can have its own, for what no option is there for.
func ExampleNetworkOption() {
	ctx := context.Background()
	e, err := engine.Open(ctx, engine.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer e.Close()
	withNameServer := func(address string) engine.NetworkOption {
		return func(draft *engine.Network) error {
			draft.DNS = append(draft.DNS, address)
			return nil
		}
	}
	network, err := e.EnsureNetwork(ctx, "lab", engine.WithSubnet("10.88.1.0/24"), engine.WithSubnet("fd00:88:1::/64"), withNameServer("192.0.2.53"))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(network.Name, network.Driver, network.Subnets4[0].Pool.Prefix, network.Subnets6[0].Pool.Prefix, network.DNS)
	if err := e.DeleteNetwork(ctx, network); err != nil {
		log.Fatal(err)
	}
	// Output: lab bridge 10.88.1.0/24 fd00:88:1::/64 [192.0.2.53]
}

// Only containers that are labeled so reach the server.
func ExampleEngine_CreatePolicy() {
	ctx, cancel := context.WithCancel(context.Background())
	e, err := engine.Open(ctx, engine.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer e.Close()
	shop, err := e.EnsureNetwork(ctx, "shop")
	if err != nil {
		log.Fatal(err)
	}
	policy, err := engine.NewPolicy("server", "app=server", []string{"app=client"}, "80/tcp")
	if err != nil {
		log.Fatal(err)
	}
	if err := e.CreatePolicy(ctx, shop, policy); err != nil {
		log.Fatal(err)
	}
	for _, app := range []string{"server", "client", "other"} {
		c, err := e.AddContainer(ctx, app, engine.WithNetwork(shop, engine.WithEndpointLabel("app", app)))
		if err != nil {
			log.Fatal(err)
		}
		defer c.Delete(context.Background()) //nolint:errcheck // the program ends
		if app == "server" {
			if err := c.Command(ctx, "python3", "-m", "http.server", "80").Start(); err != nil {
				log.Fatal(err)
			}
			// Wait until the server listens.
			if err := c.Command(ctx, "curl", "--output", "/dev/null", "--retry", "6", "--retry-connrefused", "http://127.0.0.1/").Run(); err != nil {
				log.Fatal(err)
			}
			continue
		}
		err = c.Command(ctx, "curl", "--output", "/dev/null", "--connect-timeout", "5", "http://server/").Run()
		fmt.Println(app, "reaches the server:", err == nil)
	}
	cancel() // ends the server
	// Output:
	// client reaches the server: true
	// other reaches the server: false
}
