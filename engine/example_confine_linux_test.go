package engine_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"strings"
	"syscall"

	"github.com/creack/pty"

	"github.com/docker/libnetwork/engine"
)

// A job may reach one of its neighbours, and later nothing.
func ExampleWithEgress() {
	ctx := context.Background()
	e := must(engine.Open(ctx, engine.Config{}))
	defer e.Close()
	build := must(e.EnsureNetwork(ctx, "build"))
	defer e.DeleteNetwork(ctx, build) //nolint:errcheck // the program ends

	mirror := must(e.AddContainer(ctx, "mirror", engine.WithNetwork(build)))
	defer mirror.Delete(ctx) //nolint:errcheck // the program ends
	defer serveName(mirror)()

	job := must(e.AddContainer(ctx, "job", engine.WithEgress("name=mirror:80"), engine.WithNetwork(build, engine.WithBandwidth(100e6, 10e6))))
	defer job.Delete(ctx) //nolint:errcheck // the program ends
	fetch := fmt.Sprintf("cat </dev/tcp/%s/80", mirror.Addresses()[0])
	fmt.Printf("%s", must(job.Command(ctx, "bash", "-c", fetch).Output()))

	if err := job.SetEgress(ctx); err != nil {
		log.Fatal(err)
	}
	fmt.Println(job.Command(ctx, "timeout", "2", "bash", "-c", fetch).Run() != nil)

	for _, flow := range must(job.Flows(ctx)) {
		fmt.Println(flow)
	}
	// Output:
	// mirror
	// true
	// mirror:80/tcp allowed
	// mirror:80/tcp denied
}

// A job gets a terminal. The program opens it, and starts the job by the method of Cmd.
func ExampleCmd() {
	ctx := context.Background()
	e := must(engine.Open(ctx, engine.Config{}))
	defer e.Close()
	sandbox := must(e.AddContainer(ctx, "shell", engine.WithHostname("box")))
	defer sandbox.Delete(ctx) //nolint:errcheck // the program ends

	terminal, tty, err := pty.Open()
	if err != nil {
		log.Fatal(err)
	}
	defer terminal.Close() //nolint:errcheck // the program ends

	job := sandbox.Command(ctx, "sh", "-c", "test -t 0 && echo a terminal in $(uname -n) >/dev/tty")
	job.Stdin, job.Stdout, job.Stderr = tty, tty, tty
	job.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := job.Start(); err != nil {
		log.Fatal(err)
	}
	_ = tty.Close() // the job has its own

	screen, _ := io.ReadAll(terminal) // it ends with an error when the job has exited
	fmt.Println(strings.TrimSpace(string(screen)), job.Wait())
	// Output: a terminal in box <nil>
}
