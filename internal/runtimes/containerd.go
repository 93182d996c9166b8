package runtimes

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/docker/libnetwork/internal/cnm"
)

const (
	// containerdTime bounds the questions about one container, whose start waits for them.
	containerdTime = 10 * time.Second
	// longestCNIID is a namespace and an ID of containerd, 76 bytes each, with a dash between them.
	longestCNIID = 2*76 + 1
	// nerdctlPrefix starts the labels that nerdctl keeps for itself, and nerdctlIDLength is that of its container IDs.
	nerdctlPrefix, nerdctlIDLength = "nerdctl/", 64
	// labelsReported, as cnm.LabelRuntimeLabels, overrides the default that a CNI endpoint has no labels.
	labelsReported = "reported"
)

// Containerd is the path of containerd's API socket. Unlike Docker and podman, containerd answers while it starts a container, so
// the labels are known before the container has a link.
type Containerd string

// ContainerdSocket returns the path of containerd's API socket, as ctr and nerdctl find it.
func ContainerdSocket() Containerd {
	if address := os.Getenv("CONTAINERD_ADDRESS"); address != "" {
		return Containerd(strings.TrimPrefix(address, "unix://"))
	}
	return "/run/containerd/containerd.sock"
}

// Describe adds the name and labels of a ctr or nerdctl container to the drafts of its endpoint and, if isNew, its sandbox. It
// leaves other containers alone. If containerd runs and does not answer, a network with policies is refused.
func (c Containerd) Describe(ctx context.Context, n *cnm.Network, sb *cnm.Sandbox, isNew bool, ep *cnm.Endpoint) error {
	id := ep.Labels[cnm.LabelCNIContainer]
	if ep.Labels[cnm.LabelPodmanName] != "" || !strings.Contains(id, "-") || len(id) > longestCNIID {
		return nil
	}
	if isNew {
		found, err := c.lookUp(ctx, id)
		if err != nil {
			err = fmt.Errorf("cannot learn its labels from containerd at %s: %w", c, err)
			if len(n.Policies) > 0 {
				return cnm.E(fmt.Sprintf("container %q", id), cnm.Unavailable, fmt.Errorf("%w; the policies of network %q need them", err, n.Name))
			}
			found.Problem = err.Error()
		}
		sb.Runtime = found
	}
	if sb.Runtime.ID != "" {
		ep.Labels = merge(maps.Clone(ep.Labels), map[string]string{cnm.LabelRuntimeLabels: labelsReported})
		ep.AddNames(sb.Runtime.Name)
	}
	return nil
}

// lookUp returns the zero Runtime if containerd does not run or has no such container. ctr and nerdctl pass NAMESPACE-ID to CNI,
// and both parts may have dashes.
func (c Containerd) lookUp(ctx context.Context, cniID string) (out cnm.Runtime, _ error) {
	ctx, cancel := context.WithTimeout(ctx, containerdTime)
	defer cancel()
	socket, err := new(net.Dialer).DialContext(ctx, "unix", string(c))
	if err != nil {
		return out, ctx.Err()
	}
	defer socket.Close() //nolint:errcheck // gRPC may have closed it
	conn, err := grpc.NewClient("passthrough:///containerd", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return socket, nil }))
	if err != nil {
		return out, err
	}
	defer conn.Close() //nolint:errcheck // read only
	for i, r := range cniID {
		if r != '-' {
			continue
		}
		namespace, id := cniID[:i], cniID[i+1:]
		labels, err := containerLabels(ctx, conn, namespace, id)
		switch code := status.Code(err); {
		case code == codes.NotFound || code == codes.InvalidArgument:
			continue
		case err != nil:
			return cnm.Runtime{}, err
		case out.ID != "":
			return cnm.Runtime{}, errors.New("containers in two namespaces have this CNI ID; rename one")
		}
		if out, err = fromContainerd(namespace, id, labels); err != nil {
			return cnm.Runtime{}, err
		}
	}
	return out, nil
}

func fromContainerd(namespace, id string, labels map[string]string) (out cnm.Runtime, err error) {
	out.ID = id
	switch {
	case len(id) == nerdctlIDLength: // with ctr, the label could only come from the image
		out.Name = labels[nerdctlPrefix+"name"]
	case namespace == "default":
		out.Name = id
	}
	for key := range labels {
		if isServiceLabel(key) { // the reply does not say whether they come from the image
			out.Problem = "service labels are not applied with containerd; use dnet service create, and the CNI key aliases"
		}
		if isServiceLabel(key) || strings.HasPrefix(key, nerdctlPrefix) {
			delete(labels, key)
		}
	}
	out.Labels, err = selectable(labels)
	return out, err
}

// containerLabels calls Containers.Get of containerd's api/services/containers/v1/containers.proto. The request and the reply have
// only field 1, as the wrapper types do: the ID, and the container, whose field 2 is the map of labels.
func containerLabels(ctx context.Context, conn *grpc.ClientConn, namespace, id string) (map[string]string, error) {
	var reply wrapperspb.BytesValue
	ctx = metadata.AppendToOutgoingContext(ctx, "containerd-namespace", namespace)
	if err := conn.Invoke(ctx, "/containerd.services.containers.v1.Containers/Get", wrapperspb.String(id), &reply); err != nil {
		return nil, err
	}
	container, err := bytesFields(reply.GetValue())
	if err != nil {
		return nil, err
	}
	labels := make(map[string]string)
	for _, entry := range container[2] {
		pair, err := bytesFields([]byte(entry))
		if err != nil {
			return nil, err
		}
		labels[strings.Join(pair[1], "")] = strings.Join(pair[2], "")
	}
	return labels, nil
}

// bytesFields returns the length-delimited fields of a protobuf message, by number.
func bytesFields(message []byte) (map[protowire.Number][]string, error) {
	out := make(map[protowire.Number][]string)
	for len(message) > 0 {
		number, kind, size := protowire.ConsumeField(message)
		if size < 0 {
			return nil, protowire.ParseError(size)
		}
		if kind == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(message)
			value, _ := protowire.ConsumeString(message[tag:])
			out[number] = append(out[number], value)
		}
		message = message[size:]
	}
	return out, nil
}
