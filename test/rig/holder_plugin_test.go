package rig_test

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/plugin/protocol"
	"github.com/docker/libnetwork/internal/runtimes/docker/lease"
	"github.com/docker/libnetwork/internal/runtimes/docker/server"
)

// plugin returns a function that calls the first host's Docker plugin. The plugin's network "n" is connected to the site's
// network.
func (s *holdSite) plugin() func(method string, request any) (reply []byte) {
	book, err := lease.Open(s.T.Context(), memory.New(), lease.Options{})
	must(s.Cluster, err)
	handler, err := server.New(server.Options{Name: "dnet", Controller: s.here.Engine, Leases: book})
	must(s.Cluster, err)
	call := func(method string, request any) []byte {
		s.T.Helper()
		text, err := json.Marshal(request)
		must(s.Cluster, err)
		reply := httptest.NewRecorder()
		handler.ServeHTTP(reply, httptest.NewRequest(http.MethodPost, "/"+method, bytes.NewReader(text)))
		if reply.Code != http.StatusOK {
			s.T.Fatalf("%s: %s", method, reply.Body)
		}
		return reply.Body.Bytes()
	}
	call(protocol.CreateNetwork, protocol.CreateNetworkRequest{NetworkID: "n", Options: map[string]any{"network": s.shop.Name}})
	return call
}

// A replica must not get its holder's fixed address. The test releases that address last, so that it would otherwise be
// offered first.
func TestReplicaDoesNotTakeTheFixedAddressOfItsHolder(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		call := s.plugin()
		create := func(id string, options map[string]any) string {
			var reply protocol.CreateEndpointReply
			text := call(protocol.CreateEndpoint, protocol.CreateEndpointRequest{NetworkID: "n", EndpointID: id, Options: options})
			must(s.Cluster, json.Unmarshal(text, &reply))
			return reply.Interface.Address
		}
		plain, fixed := map[string]any{"holder": "web"}, map[string]any{"holder": "web", "ip": "10.7.0.53"}
		own := create("plain1", plain)
		create("fixed1", fixed)
		for _, id := range []string{"plain1", "fixed1"} {
			call(protocol.DeleteEndpoint, protocol.EndpointRequest{NetworkID: "n", EndpointID: id})
			s.Advance(time.Second)
		}
		if got := create("plain2", plain); got != own {
			s.T.Errorf("the replica had %s, and now has %s", own, got)
		}
		if got := create("plain3", plain); got == "10.7.0.53/24" {
			s.T.Error("a further replica has the fixed address")
		}
		if got := create("fixed2", fixed); got != "10.7.0.53/24" {
			s.T.Errorf("the fixed address is %s", got)
		}
	})
}
