package agent

import (
	"context"
	"encoding/gob"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/filelock"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// Docker does not restart a container that a client has stopped. So before a command stops one in order to replace it, it registers
// the container with a guard. The guard is a separate process, which outlives a dropped connection, a killed command and a killed
// agent. If its input ends before the command has finished the step, it starts the service again.

// GuardFlag is the only argument with which this program must call ServeGuard.
const GuardFlag = "--guard"

// turnTime bounds the wait for a guard that is starting containers.
const turnTime = time.Minute

// Guards keeps services running if a command ends in the middle of a step.
type Guards interface {
	// Guard registers a container that the command is about to stop.
	Guard(context.Context, Guarded) error
	// EndGuard forgets all containers that Guard has registered.
	EndGuard(context.Context) error
}

// guardUpdate is a message to the guard. It adds a container, or else forgets all.
type guardUpdate struct {
	Adds      bool
	Container Guarded
}

// guardProcess is the agent's side of the guard. It starts with the first container.
type guardProcess struct {
	mu sync.Mutex
	// command is nil for an agent without a guard.
	command []string
	// cmd, input and updates are nil until it has started.
	cmd     *exec.Cmd
	input   io.Closer
	updates *gob.Encoder
	// isArmed is true while the guard knows of a container.
	isArmed bool
}

func guardCommand() []string {
	program, err := os.Executable()
	if err != nil {
		return nil
	}

	return []string{program, GuardFlag}
}

// Guard implements Guards.
func (l *Local) Guard(_ context.Context, container Guarded) error {
	return l.guard.send(guardUpdate{Adds: true, Container: container})
}

// EndGuard implements Guards.
func (l *Local) EndGuard(context.Context) error { return l.guard.send(guardUpdate{}) }

// Guard implements Guards.
func (c *Client) Guard(ctx context.Context, container Guarded) error {
	return callWithoutResult(ctx, c, "/guard", guardUpdate{Adds: true, Container: container}, nil)
}

// EndGuard implements Guards.
func (c *Client) EndGuard(ctx context.Context) error {
	return callWithoutResult(ctx, c, "/guard", guardUpdate{}, nil)
}

// send needs no answer, because the guard reads all messages before it sees the end of its input.
func (g *guardProcess) send(update guardUpdate) error {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.command == nil || (!update.Adds && !g.isArmed) {
		return nil
	}

	if g.cmd == nil {
		cmd := exec.Command(g.command[0], g.command[1:]...)
		detach(cmd)

		input, err := cmd.StdinPipe()
		if err != nil {
			return err
		}
		if err := cmd.Start(); err != nil {
			return err
		}
		g.cmd, g.input, g.updates = cmd, input, gob.NewEncoder(input)
	}

	g.isArmed = update.Adds

	return g.updates.Encode(update)
}

// close ends the guard's input. If containers are still registered, the guard keeps running. Otherwise close waits for it to exit.
func (g *guardProcess) close() {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.cmd != nil {
		_ = g.input.Close() // every message has been written
		if !g.isArmed {
			awaitExit(g.cmd)
		}
	}
	g.command, g.cmd = nil, nil
}

// ServeGuard runs the guard on an input.
func ServeGuard(ctx context.Context, input io.Reader) {
	var guarded []Guarded
	for updates := gob.NewDecoder(input); ; {
		var update guardUpdate
		if updates.Decode(&update) != nil {
			break
		}

		if guarded = append(guarded, update.Container); !update.Adds {
			guarded = nil
		}
	}
	if len(guarded) == 0 {
		return
	}

	local := NewLocal()
	defer local.Close()

	// All containers of a command are of one project and one Docker.
	socket, project := guarded[0].Socket, guarded[0].Project
	if socket == "" {
		socket = DockerSocket()
	}

	docker := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return local.dialSocket(ctx, socket) }}
	defer docker.CloseIdleConnections()

	Resume(ctx, docker, local, guarded, func(act func()) bool { return actUnlessLocked(ctx, project, act) })
}

// actUnlessLocked calls act and returns true, unless another command holds the project's lock. A command that begins meanwhile waits for
// act to end, instead of being refused.
func actUnlessLocked(ctx context.Context, project string, act func()) bool {
	turn, err := awaitTurn(ctx, project)
	if err != nil {
		return false
	}
	defer turn.Release() //nolint:errcheck // it ends with the process in any case

	lock, err := tryProjectLock(project)
	if err != nil {
		return false
	}
	defer lock.Release() //nolint:errcheck // likewise

	act()

	return true
}

// awaitTurn takes the lock that must be held to take a project's lock.
func awaitTurn(ctx context.Context, project string) (*filelock.Lock, error) {
	ctx, cancel := context.WithTimeout(ctx, turnTime)
	defer cancel()

	for {
		turn, err := filelock.TryName("/run", "turn of project "+project)
		if !errors.Is(err, cnm.Conflict) || backoff.Sleep(ctx, 10*time.Millisecond) != nil {
			return turn, err
		}
	}
}

// tryProjectLock takes the lock that all logins of the host share. It creates no file, so it needs no right to write to /run.
func tryProjectLock(project string) (*filelock.Lock, error) {
	return filelock.TryName("/run", "project "+project)
}
