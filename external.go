package libnetwork

import (
	"cmp"
	"context"
	"fmt"

	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/legacy/setkey"
)

// ExternalKey passes a container's network namespace to a controller in another process on this machine. The sandbox
// must have been created with OptionUseExternalKey. Within the controller's own process, use Sandbox.SetKey.
type ExternalKey struct {
	// ControllerID is the result of NetworkController.ID, or its first 12 characters.
	ControllerID string
	ContainerID  string
	// Key is the absolute path of a network namespace, as the controller sees it, such as
	// /proc/PID/ns/net.
	Key string
	// ExecRoot is the controller's run-time directory. Empty means config.DefaultExecRoot.
	ExecRoot string
}

// Set sends the namespace's path to the controller, through the socket EXECROOT/libnetwork/CONTROLLER.sock. It returns
// an Unavailable error if no controller listens there. If the controller refuses the namespace, Set returns a Forbidden
// error with the controller's message.
func (k ExternalKey) Set(ctx context.Context) error {
	op := fmt.Sprintf("set key %q of %s", k.Key, quote("sandbox of container", k.ContainerID))
	if err := engine.CheckID(k.ControllerID); err != nil {
		return operationError(op, invalid("controller %q: want what its method ID returns, or the first 12 digits", k.ControllerID))
	}
	socket := setkey.Socket(cmp.Or(k.ExecRoot, config.DefaultExecRoot), k.ControllerID)
	return operationError(op, setkey.Send(ctx, socket, setkey.Request{ContainerID: k.ContainerID, Key: k.Key}))
}

// SetExternalKey calls ExternalKey.Set without a timeout.
func SetExternalKey(controllerID string, containerID string, key string, execRoot string) error {
	return ExternalKey{ControllerID: controllerID, ContainerID: containerID, Key: key, ExecRoot: execRoot}.Set(context.Background())
}
