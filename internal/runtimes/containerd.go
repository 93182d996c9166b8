package runtimes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/docker/libnetwork/internal/cnm"
)

const (
	// containerdTime is the total timeout for the requests to containerd about one container. The container cannot
	// start until they finish.
	containerdTime = 10 * time.Second
	// maxCNIID is the maximum length in bytes of the container ID that ctr or nerdctl passes to CNI. That ID is a
	// containerd namespace, a dash and a containerd ID. The two parts have at most 76 bytes each.
	maxCNIID = 2*76 + 1
	// nerdctlPrefix is the prefix of nerdctl's internal labels, and nerdctlIDLength the length of its container IDs.
	nerdctlPrefix, nerdctlIDLength = "nerdctl/", 64
	// labelsReported marks a CNI endpoint whose container's labels have been read from containerd. It is stored in the
	// endpoint's labels under the key cnm.LabelRuntimeLabels.
	labelsReported = "reported"
	// getContainer is the gRPC method that returns a Container message.
	getContainer = "/containerd.services.containers.v1.Containers/Get"
)

// Containerd is a client of containerd's API. Unlike Docker and podman, containerd answers queries about a container
// that it is still starting. A container's labels can therefore be read before the container is connected to a network.
type Containerd struct {
	// Socket is the path of containerd's API socket.
	Socket string
	// DistrustImages stops policies from granting access on the basis of labels that a container inherited from its
	// image.
	DistrustImages bool
}

// ContainerdSocket returns the path of containerd's API socket, as ctr and nerdctl find it.
func ContainerdSocket() string {
	if address := os.Getenv("CONTAINERD_ADDRESS"); address != "" {
		return strings.TrimPrefix(address, "unix://")
	}
	return "/run/containerd/containerd.sock"
}

// Describe adds a ctr or nerdctl container's name and labels from containerd to the endpoint that is about to be
// created. If isNew is true, it adds them to the sandbox too. It leaves other containers alone. If containerd is
// running but does not answer, and the network has policies, Describe returns an error, because policies need the
// labels.
func (c Containerd) Describe(ctx context.Context, n *cnm.Network, sb *cnm.Sandbox, isNew bool, ep *cnm.Endpoint) error {
	id := ep.Labels[cnm.LabelCNIContainer]
	if ep.Labels[cnm.LabelPodmanName] != "" || !strings.Contains(id, "-") || len(id) > maxCNIID {
		return nil
	}
	if isNew {
		found, err := c.lookUp(ctx, id)
		if err != nil {
			err = fmt.Errorf("cannot learn its labels from containerd at %s: %w", c.Socket, err)
			if len(n.Policies) > 0 {
				return cnm.E(fmt.Sprintf("container %q", id), cnm.Unavailable, fmt.Errorf("%w; the policies of network %q need them", err, n.Name))
			}
			found.Problem = err.Error()
		}
		sb.Runtime = found
	}
	if sb.Runtime.ID != "" {
		ep.Labels = merge(maps.Clone(ep.Labels), map[string]string{cnm.LabelRuntimeLabels: labelsReported})
		// Other hosts take the last alias for the container's name, which may already be there as its host name.
		ep.MyAliases = slices.DeleteFunc(slices.Clone(ep.MyAliases), func(name string) bool { return name == sb.Runtime.Name })
		ep.AddNames(sb.Runtime.Name)
	}
	return nil
}

// lookUp finds a container by its CNI ID. It returns the zero Runtime if containerd is not running or has no such
// container. ctr and nerdctl pass NAMESPACE-ID to CNI, and both parts may contain dashes.
func (c Containerd) lookUp(ctx context.Context, cniID string) (out cnm.Runtime, _ error) {
	ctx, cancel := context.WithTimeout(ctx, containerdTime)
	defer cancel()
	conn, hangUp, err := c.dial(ctx)
	if err != nil {
		return out, ctx.Err()
	}
	defer hangUp()
	for i, r := range cniID {
		if r != '-' {
			continue
		}
		namespace, id := cniID[:i], cniID[i+1:]
		ctx := inNamespace(ctx, namespace)
		container, err := getObject(ctx, conn, getContainer, id)
		switch code := status.Code(err); {
		case code == codes.NotFound || code == codes.InvalidArgument:
			continue
		case err != nil:
			return cnm.Runtime{}, err
		case out.ID != "":
			return cnm.Runtime{}, errors.New("containers in two namespaces have this CNI ID; rename one")
		}
		if out, err = fromContainerd(namespace, id, container); err != nil {
			return cnm.Runtime{}, err
		}
		keys, unread := containerdImage(ctx, conn, container, out.Labels)
		out.Image = imageRecord(out.Labels, keys, unread == nil, c.DistrustImages)
	}
	return out, nil
}

// containerLabels returns the labels of a Container message, which are its field 2
// (api/services/containers/v1/containers.proto).
func containerLabels(container message) (map[string]string, error) {
	labels := make(map[string]string)
	for _, entry := range container.bytes[2] {
		pair, err := parseMessage([]byte(entry))
		if err != nil {
			return nil, err
		}
		labels[pair.text(1)] = pair.text(2)
	}
	return labels, nil
}

// fromContainerd extracts a container's name and labels from containerd's Container message.
func fromContainerd(namespace, id string, container message) (out cnm.Runtime, _ error) {
	labels, err := containerLabels(container)
	if err != nil {
		return out, err
	}
	out.ID = id
	switch {
	case len(id) == nerdctlIDLength: // a nerdctl container; on a ctr container, nerdctl's name label could only come from the image
		out.Name = labels[nerdctlPrefix+"name"]
	case namespace == "default":
		out.Name = id
	}
	for key := range labels {
		if isServiceLabel(key) {
			out.Problem = "service labels are not applied with containerd; use dnet service create, and the CNI key aliases"
		}
		if isServiceLabel(key) || strings.HasPrefix(key, nerdctlPrefix) {
			delete(labels, key)
		}
	}
	out.Labels, err = selectable(labels)
	return out, err
}

// describeTask asks containerd for a container's health, and stores the answer in its sandbox. An error is only
// logged. The query is repeated when the daemon next subscribes to containerd's events.
func (f *follower) describeTask(ctx context.Context, sb *cnm.Sandbox) {
	members := f.Engine.View().Members(sb.ID)
	i := slices.IndexFunc(members, func(ep *cnm.Endpoint) bool { return ep.Labels[cnm.LabelCNIContainer] != "" })
	if i < 0 {
		return
	}
	health, err := f.Containerd.health(ctx, strings.TrimSuffix(members[i].Labels[cnm.LabelCNIContainer], "-"+sb.Runtime.ID), sb.Runtime.ID)
	if err == nil && health != sb.Runtime.Health {
		err = f.Engine.EditContainer(ctx, sb, func(sb *cnm.Sandbox, _ []*cnm.Endpoint) { sb.Runtime.Health = health })
	}
	if err != nil {
		f.Log.Debug("ask containerd for a container's health", "container", sb.Called(), "error", err)
	}
}

// health returns a container's cnm.Runtime.Health: whether its task is paused, or else the result of nerdctl's last
// health check. nerdctl keeps that in a label, which is missing until the first check has run.
func (c Containerd) health(ctx context.Context, namespace, id string) (string, error) {
	const fieldStatus, paused = 4, 4 // the status field of Process, and its value for "paused" (api/types/task/task.proto)
	ctx, cancel := context.WithTimeout(ctx, containerdTime)
	defer cancel()
	conn, hangUp, err := c.dial(ctx)
	if err != nil {
		return "", err
	}
	defer hangUp()
	ctx = inNamespace(ctx, namespace)
	process, err := getObject(ctx, conn, "/containerd.services.tasks.v1.Tasks/Get", id)
	if err != nil && status.Code(err) != codes.NotFound { // CNI runs before the task exists
		return "", err
	}
	var reported container
	reported.State.Paused = process.numbers[fieldStatus] == paused
	if len(id) == nerdctlIDLength {
		found, err := getObject(ctx, conn, getContainer, id)
		if err != nil {
			return "", err
		}
		labels, err := containerLabels(found)
		if err != nil {
			return "", err
		}
		_ = json.Unmarshal([]byte(labels[nerdctlPrefix+"healthstate"]), &reported.State.Health) // without a result, the container is ready
	}
	return reported.health(), nil
}

// events calls l.changed for each container, in any containerd namespace, that is paused or resumed or gets new labels.
// It returns when the event stream ends. containerd has no event for a signal, so a stop shows only at the exit.
func (c Containerd) events(ctx context.Context, l listener) error {
	conn, hangUp, err := c.dial(ctx)
	if err != nil {
		return err
	}
	defer hangUp()
	stream, err := openStream(ctx, conn, "/containerd.services.events.v1.Events/Subscribe", `topic~="^/(tasks/paused|tasks/resumed|containers/update)$"`)
	if err != nil {
		return err
	}
	l.subscribed()
	for {
		envelope, err := receive(stream)
		if err != nil {
			return err
		}
		// Extract the container's ID. Field 4 of the Envelope message is a protobuf Any. Field 2 of the Any is the
		// event, and field 1 of the event is the ID.
		event, err := envelope.at(4, 2)
		if err != nil {
			return err
		}
		l.changed(event.text(1))
	}
}
