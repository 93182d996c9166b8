package engine

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/legacy/setkey"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/atomicfile"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// This file cleans up after controllers whose records are lost, for example because a damaged store file was moved
// aside. Their containers keep running without any record.

// lost groups the engine methods that clean up after controllers whose records are lost.
type lost struct{ *Engine }

// originSuffix is the file name suffix of an origin file, which holds the path of a controller's store. Each controller
// keeps its origin file next to its socket.
const originSuffix = ".records"

func originFile(execRoot, id string) string {
	return strings.TrimSuffix(setkey.Socket(execRoot, id), ".sock") + originSuffix
}

// noteOrigin records the path of this engine's store in an "origin file" next to the engine's socket. It also reads the
// origin files of other controllers, and returns the IDs of the stopped controllers that used the same store path. Their
// records are lost, because this engine's store has replaced their stores.
func (e lost) noteOrigin() (lost []string, err error) {
	own := originFile(e.Config.ExecRoot, e.id)
	files, err := filepath.Glob(filepath.Join(filepath.Dir(own), "*"+originSuffix))
	if err != nil {
		return nil, err
	}
	written := false
	for _, file := range files {
		origin, err := os.ReadFile(file)
		switch {
		case err != nil || string(origin) != e.Config.StorePath:
		case file == own:
			written = true
		default:
			// Another controller once used this store path. If that controller is still running, it has merely moved
			// its store elsewhere. Otherwise its records are lost.
			if id := strings.TrimSuffix(filepath.Base(file), originSuffix); !setkey.Listening(setkey.Socket(e.Config.ExecRoot, id)) {
				lost = append(lost, id)
			}
		}
	}
	if written {
		return lost, nil
	}
	return lost, atomicfile.Write(own, []byte(e.Config.StorePath), 0o600)
}

// closeLostPorts removes the port forwarding left by earlier controllers whose records are lost. Otherwise, a host port
// that is published again could still forward to one of their containers.
func (e lost) closeLostPorts(ctx context.Context) {
	lost, err := e.noteOrigin()
	if err != nil {
		e.log.Warn("restore: if the records are ever lost, the current containers will not be found", "error", err)
	}
	for _, id := range lost {
		if err := e.closePorts(ctx, id); err != nil {
			e.log.Error("restore: published ports of a controller whose records are lost stay open", "lost", id, "error", err)
		}
		e.log.Warn("the records of another controller were in this data dir and are lost; its containers are still connected, "+
			"but their published ports are closed; to remove its leftovers: "+shellcmd.New("dnet repair").Flag("--controller", id).String(), "lost", id)
	}
}

func (e lost) closePorts(ctx context.Context, id string) error {
	other, err := e.openLost(ctx, id)
	if err != nil {
		return err
	}
	defer other.Close()
	parts, err := other.host.Observe(ctx, "")
	if err != nil {
		return err
	}
	var published []netstate.Part
	for _, p := range parts {
		intents := slices.DeleteFunc(slices.Clone(p.Intents), func(i netstate.Intent) bool { return i.Kind != netstate.Publish })
		published = append(published, netstate.Part{Owner: p.Owner, Intents: intents})
	}
	return other.host.Apply(ctx, netstate.Diff(published, nil))
}

// openLost opens a temporary engine for cleaning up after a controller whose records are lost. The engine has that
// controller's ID but an empty store, so it treats all of the controller's kernel objects as stale.
func (e lost) openLost(ctx context.Context, id string) (*Engine, error) {
	return Open(ctx, Config{
		ID: id, Store: memory.New(), ExecRoot: e.Config.ExecRoot, HostNamespace: e.Config.HostNamespace,
		Firewall: e.Config.Firewall, Transient: true, Log: e.Config.Log,
	})
}

var validShortID = regexp.MustCompile(`^[0-9a-f]{12}$`)

// removeLost deletes the kernel state and files left by another controller, whose records are lost. That controller's
// ID is in options.Controller.
func (e lost) removeLost(ctx context.Context, options RepairOptions) ([]Difference, error) {
	id := options.Controller
	switch {
	case !validShortID.MatchString(id):
		return nil, invalid("controller %q: want the 12-digit id shown in its links and messages", id)
	case options.Sandbox != "":
		return nil, invalid("sandbox %q: cannot be combined with controller %q, which has no records; omit it", options.Sandbox, id)
	case id == ShortID(e.id):
		return nil, invalid("controller %q: is this one, which has records; omit it", id)
	case setkey.Listening(setkey.Socket(e.Config.ExecRoot, id)):
		return nil, cnm.E("", cnm.Forbidden, fmt.Errorf("controller %q: is running; stop it, and delete its networks there", id))
	}
	other, err := e.openLost(ctx, id)
	if err != nil {
		return nil, err
	}
	defer other.Close()
	differences, err := other.Repair(ctx, RepairOptions{DryRun: options.DryRun, Progress: options.Progress})
	if err != nil || options.DryRun {
		return differences, err
	}
	if err := other.host.Firewall().Clean(ctx); err != nil && !errors.Is(err, cnm.Unsupported) {
		return differences, err
	}
	if err := os.Remove(originFile(e.Config.ExecRoot, id)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return differences, err
	}
	return differences, nil
}
