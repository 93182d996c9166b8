package libnetwork

import (
	"cmp"
	"context"
	"fmt"

	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/legacy/setkey"
)

// ExternalKey is the namespace of a container whose sandbox, made with OptionUseExternalKey, belongs to
// a controller of another process on this machine. In the controller's own process there is
// Sandbox.SetKey.
type ExternalKey struct {
	// ControllerID is what NetworkController.ID returns, or its first 12 digits.
	ControllerID string
	ContainerID  string
	// Key is the absolute path of a network namespace, as the controller sees it, such as
	// /proc/PID/ns/net.
	Key string
	// ExecRoot is the controller's; empty means config.DefaultExecRoot.
	ExecRoot string
}

// Set gives the sandbox its namespace, by the controller's socket EXECROOT/libnetwork/CONTROLLER.sock. A
// controller that does not listen there is Unavailable; what it refuses is Forbidden, in its words.
func (k ExternalKey) Set(ctx context.Context) error {
	op := fmt.Sprintf("set key %q of %s", k.Key, quote("sandbox of container", k.ContainerID))
	if err := engine.CheckID(k.ControllerID); err != nil {
		return operationError(op, invalid("controller %q: want what its method ID returns, or the first 12 digits", k.ControllerID))
	}
	socket := setkey.Socket(cmp.Or(k.ExecRoot, config.DefaultExecRoot), k.ControllerID)
	return operationError(op, setkey.Send(ctx, socket, setkey.Request{ContainerID: k.ContainerID, Key: k.Key}))
}

// SetExternalKey is ExternalKey.Set. It waits as long as the controller takes.
func SetExternalKey(controllerID string, containerID string, key string, execRoot string) error {
	return ExternalKey{ControllerID: controllerID, ContainerID: containerID, Key: key, ExecRoot: execRoot}.Set(context.Background())
}
