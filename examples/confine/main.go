// Command confine runs a job in a sandbox that reaches only one destination, and prints the denied connections. It needs
// root, but no daemon. The command keeps root's privileges; docs/library/sandboxes.md shows how to drop them.
//
// Usage:
//
//	confine DESTINATION COMMAND [ARGUMENT...]
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/docker/libnetwork/engine"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) < 3 {
		log.Fatal("usage: confine DESTINATION COMMAND [ARGUMENT...]")
	}

	if err := runConfined(context.Background(), os.Args[1], os.Args[2:]); err != nil {
		log.Fatal(err)
	}
}

// runConfined runs the command in a new sandbox, and deletes the sandbox and its network afterwards.
func runConfined(ctx context.Context, allowed string, command []string) (err error) {
	e, err := engine.Open(ctx, engine.Config{DataDir: "/var/lib/confine", ExecRoot: "/run/confine"})
	if err != nil {
		return err
	}
	defer e.Close()

	jobs, err := e.EnsureNetwork(ctx, "jobs")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, e.DeleteNetwork(ctx, jobs)) }()

	sandbox, err := e.AddContainer(ctx, "job", engine.Replace(), engine.WithNetwork(jobs), engine.WithEgress(allowed))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, sandbox.Delete(ctx)) }()

	job := sandbox.Command(ctx, command[0], command[1:]...)
	job.Stdout, job.Stderr = os.Stdout, os.Stderr
	jobErr := job.Run()

	flows, err := sandbox.Flows(ctx)
	for _, flow := range flows {
		if flow.Denied {
			fmt.Println(flow)
		}
	}

	return errors.Join(jobErr, err)
}
