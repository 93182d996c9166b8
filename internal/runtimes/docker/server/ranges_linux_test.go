package server

import (
	"bytes"
	"errors"
	"path/filepath"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/bolt"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/plugin/protocol"
)

// TestUnsortedRange publishes a range as Docker sends it, beside one that an earlier release has recorded unmerged.
func TestUnsortedRange(t *testing.T) {
	s := newSite(t)
	s.call(protocol.CreateNetwork, bridgeRequest(1, nil), &protocol.Empty{})
	s.call(protocol.CreateEndpoint, endpointRequest(1, 1, "10.1.0.7/24"), &protocol.CreateEndpointReply{})
	container := kerneltest.NewNamespace(t)
	var joined protocol.JoinReply
	s.call(protocol.Join, joinRequest(1, 1, container), &joined)
	s.take(container, joined, "10.1.0.7/24")
	kerneltest.Serve(t, container, "turn", 81)
	port := func(inside, host uint16) protocol.PortBinding {
		return protocol.PortBinding{Proto: 6, Port: inside, HostPort: host, HostPortEnd: host}
	}
	s.call(protocol.ProgramConnectivity, publish(1, 1, port(82, 8082), port(81, 9999), port(80, 8080), port(80, 9080), port(81, 8081)), &protocol.Empty{})

	s.stop()
	store, err := bolt.Open(filepath.Join(s.folder, "network/files/local-kv.db"), bolt.Options{})
	ok(t, err)
	ok(t, store.Update(t.Context(), func(tx cnm.Tx) error {
		entries, err := tx.List("")
		for _, entry := range entries {
			err = errors.Join(err, tx.Put(entry.Key, bytes.ReplaceAll(entry.Value, []byte(`"hostPort":9999`), []byte(`"hostPort":9081`))))
		}
		return err
	}))
	ok(t, store.Close())
	s.start()

	sb := s.controller.View().Sandboxes()[0]
	if len(sb.PortBindings) != 3 {
		t.Errorf("got %+v, want a range and two ports", sb.PortBindings)
	}
	ok(t, s.controller.EditContainer(t.Context(), sb, func(sb *engine.Sandbox, _ []*engine.Endpoint) { sb.Runtime.Name = "turn" }))
	s.wantAnswer(s.Neighbor, kerneltest.HostIPv4+":8081", true)
	s.wantAnswer(s.Neighbor, kerneltest.HostIPv4+":9081", true)
	s.call(protocol.DeleteNetwork, &protocol.DeleteNetworkRequest{NetworkID: networkID(1)}, &protocol.Empty{})
}
