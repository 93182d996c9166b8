package engine_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os/exec"
	"strings"
	"syscall"

	"github.com/docker/libnetwork/engine"
)

// A process that already has a network namespace joins a network. The namespace outlives the container.
func ExampleWithNamespace() {
	ctx, cancel := context.WithCancel(context.Background())
	process := exec.CommandContext(ctx, "sleep", "600")
	process.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	if err := process.Start(); err != nil {
		log.Fatal(err)
	}
	defer process.Wait() //nolint:errcheck // it reports the kill
	defer cancel()
	namespace := fmt.Sprintf("/proc/%d/ns/net", process.Process.Pid)
	showLinks := func() {
		out, err := exec.Command("nsenter", "--net="+namespace, "ip", "-brief", "link").Output()
		if err != nil {
			log.Fatal(err)
		}
		for line := range strings.Lines(string(out)) {
			if fields := strings.Fields(line); fields[0] == "lo" || strings.HasPrefix(fields[0], "eth") {
				name, _, _ := strings.Cut(fields[0], "@")
				fmt.Println(name, fields[2])
			}
		}
	}

	e, err := engine.Open(ctx, engine.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer e.Close()
	jobs, err := e.EnsureNetwork(ctx, "jobs")
	if err != nil {
		log.Fatal(err)
	}
	worker, err := e.AddContainer(ctx, "worker", engine.WithNamespace(namespace), engine.WithNetwork(jobs, engine.WithMAC("02:00:00:00:00:07")))
	if err != nil {
		log.Fatal(err)
	}
	showLinks()

	if err := worker.Delete(ctx); err != nil {
		log.Fatal(err)
	}
	if err := e.DeleteNetwork(ctx, jobs); err != nil {
		log.Fatal(err)
	}
	fmt.Println("after Delete:")
	showLinks()
	// Output:
	// lo 00:00:00:00:00:00
	// eth0 02:00:00:00:00:07
	// after Delete:
	// lo 00:00:00:00:00:00
}

// Two containers are the backends of a service. Connections to its name go to those that are enabled.
func ExampleWithService() {
	ctx := context.Background()
	e, err := engine.Open(ctx, engine.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer e.Close()
	site, err := e.EnsureNetwork(ctx, "site")
	if err != nil {
		log.Fatal(err)
	}
	defer e.DeleteNetwork(ctx, site) //nolint:errcheck // the program ends
	visitor, err := e.AddContainer(ctx, "visitor", engine.WithNetwork(site))
	if err != nil {
		log.Fatal(err)
	}
	defer visitor.Delete(ctx) //nolint:errcheck // the program ends

	var backends []*engine.Endpoint
	for _, name := range []string{"blue", "green"} {
		c, err := e.AddContainer(ctx, name, engine.WithNetwork(site, engine.WithService("www"), engine.PublishService("8081:80")))
		if err != nil {
			log.Fatal(err)
		}
		defer c.Delete(ctx) //nolint:errcheck // the program ends
		defer serveName(c)()
		backends = append(backends, c.Endpoints()[0])
	}

	blue, green := backends[0], backends[1]
	for _, step := range []struct{ on, off *engine.Endpoint }{{blue, green}, {green, blue}} {
		if err := errors.Join(e.EnableMember(ctx, step.on), e.DisableMember(ctx, step.off)); err != nil {
			log.Fatal(err)
		}
		answers, err := visitor.Command(ctx, "bash", "-c", "for i in 1 2 3; do cat </dev/tcp/www/80; done").Output()
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(strings.Fields(string(answers)))
	}
	// Output:
	// [blue blue blue]
	// [green green green]
}

// serveName starts a server in a container, which answers on port 80 with the container's name. It returns once that listens.
func serveName(c *engine.Container) (stop func()) {
	const program = `
import socket, sys
listener = socket.create_server(("", 80))
print(flush=True)
while True:
    with listener.accept()[0] as client:
        client.sendall(sys.argv[1].encode() + b"\n")
`
	ctx, cancel := context.WithCancel(context.Background())
	server := c.Command(ctx, "python3", "-c", program, c.ID())
	ready, err := server.StdoutPipe()
	if err != nil {
		log.Fatal(err)
	}
	if err := server.Start(); err != nil {
		log.Fatal(err)
	}
	if _, err := ready.Read(make([]byte, 1)); err != nil {
		log.Fatal(err)
	}
	return func() {
		cancel()
		_ = server.Wait() // it reports the kill
	}
}
