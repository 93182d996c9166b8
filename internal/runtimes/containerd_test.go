package runtimes

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/docker/libnetwork/internal/cnm"
)

// fakeContainerd serves labels by NAMESPACE/ID. The namespace "broken" fails.
func fakeContainerd(t *testing.T, containers map[string]map[string]string) Containerd {
	field := func(to []byte, number protowire.Number, value string) []byte {
		return protowire.AppendString(protowire.AppendTag(to, number, protowire.BytesType), value)
	}
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		var id wrapperspb.StringValue
		if err := stream.RecvMsg(&id); err != nil {
			return err
		}
		namespace := metadata.ValueFromIncomingContext(stream.Context(), "containerd-namespace")[0]
		labels, found := containers[namespace+"/"+id.GetValue()]
		if namespace == "broken" {
			return status.Error(codes.Internal, "database not open")
		} else if !found {
			return status.Error(codes.NotFound, "not found")
		}
		container := field(nil, 1, id.GetValue())
		for key, value := range labels {
			container = field(container, 2, string(field(field(nil, 1, key), 2, value)))
		}
		return stream.SendMsg(wrapperspb.Bytes(container))
	}))
	path := filepath.Join(t.TempDir(), "s")
	listener, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	return Containerd{Socket: path}
}

func TestNerdctlHealth(t *testing.T) {
	id := strings.Repeat("a", nerdctlIDLength)
	for state, want := range map[string]string{
		``:                      "",
		`{"Status":"healthy"}`:  "",
		`{"Status":"starting"}`: "starting",
		`{"Status":"unhealthy","FailingStreak":3}`: "unhealthy",
		`{"Status":"stopped"}`:                     "",
		`{"Status":`:                               "",
	} {
		socket := fakeContainerd(t, map[string]map[string]string{"default/" + id: {"nerdctl/healthstate": state}})
		if got, err := socket.health(t.Context(), "default", id); err != nil || got != want {
			t.Errorf("%s: got %q, %v; want %q", state, got, err, want)
		}
	}
}

func TestOtherHostsLearnNameThatIsAlsoHostName(t *testing.T) {
	id := strings.Repeat("a", nerdctlIDLength)
	socket := fakeContainerd(t, map[string]map[string]string{"default/" + id: {"nerdctl/name": "mail"}})
	sb := &cnm.Sandbox{}
	ep := &cnm.Endpoint{Anonymous: true, MyAliases: []string{"mail", id[:12]}, Labels: map[string]string{cnm.LabelCNIContainer: "default-" + id}}
	err := socket.Describe(t.Context(), &cnm.Network{}, sb, true, ep)
	if got := cnm.RemoteName(&cnm.RemoteEndpoint{Container: "default-" + id, Labels: cnm.LabelsOf(ep, sb)}); err != nil || got != "mail" {
		t.Errorf("other hosts call it %q, %v", got, err)
	}
}

func TestContainerd(t *testing.T) {
	long := strings.Repeat("a", nerdctlIDLength)
	socket := fakeContainerd(t, map[string]map[string]string{
		"default/my-db":   {"role": "db", "nerdctl/name": "claimed"},
		"my-shop/" + long: {"role": "web", "nerdctl/name": "mail"},
		"shop/queue":      {"role": "queue", labelService: "web"},
		"a/b-c":           {"role": "one"},
		"a-b/c":           {"role": "other"},
	})
	describe := func(ctx context.Context, socket Containerd, id string, policies ...cnm.Policy) (map[string]string, cnm.Runtime, error) {
		sb, ep := &cnm.Sandbox{}, &cnm.Endpoint{Anonymous: true, Labels: map[string]string{cnm.LabelCNIContainer: id}}
		err := socket.Describe(ctx, &cnm.Network{Policies: policies}, sb, true, ep)
		return cnm.LabelsOf(ep, sb), sb.Runtime, err
	}
	for id, want := range map[string]struct {
		role, name, problem string
		refused             bool // on a network with policies
	}{
		"default-my-db":   {role: "db", name: "my-db"},
		"my-shop-" + long: {role: "web", name: "mail"},
		"shop-queue":      {role: "queue", problem: "service labels"},
		"cnitool-123":     {},
		long:              {},
		"a-b-c":           {problem: "two namespaces", refused: true},
		"broken-x":        {problem: "database not open", refused: true},
	} {
		labels, got, err := describe(t.Context(), socket, id)
		if err != nil || labels["role"] != want.role || labels[cnm.LabelName] != want.name || labels["nerdctl/name"]+labels[labelService] != "" ||
			(labels[cnm.LabelRuntimeLabels] == cnm.LabelsUnavailable) != (want.role == "") {
			t.Errorf("%s: the labels are %q, %v; want %+v", id, labels, err, want)
		}
		if !strings.Contains(got.Problem, want.problem) || (want.problem == "" && got.Problem != "") {
			t.Errorf("%s: the problem is %q, want %q", id, got.Problem, want.problem)
		}
		if _, _, err := describe(t.Context(), socket, id, cnm.Policy{}); errors.Is(err, cnm.Unavailable) != want.refused {
			t.Errorf("%s with a policy: %v", id, err)
		}
	}
	if labels, _, err := describe(t.Context(), Containerd{Socket: socket.Socket + "-absent"}, "default-my-db", cnm.Policy{}); err != nil || labels[cnm.LabelRuntimeLabels] != cnm.LabelsUnavailable {
		t.Errorf("without containerd: %q, %v", labels, err)
	}
}
