package worker_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/cluster/membership/worker"
	"github.com/docker/libnetwork/internal/cluster/record"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/remotestore"
)

// FuzzMay: any write is allowed or Forbidden, and an endpoint that is allowed can be found again as the worker's.
func FuzzMay(f *testing.F) {
	f.Add("global/endpoint/n/e", `{"schema":3,"node":"me","networkID":"n","name":"web","addresses":["10.0.0.2"]}`)
	f.Add("global/host/me", `{"schema":3,"reads":4,"id":"me",`+otherKey+`,"questions":[{"text":{}}]}`)
	f.Add("global/admission/me", `{"id":"me","worker":true}`)
	f.Add("global/endname/n/web", `"e"`)
	f.Add("ipam/addresses/i/10.0.0.3", `{"schema":1,"node":"me"}`)
	records := state{
		"global/network/n": `{"ipam":{"driver":"default"},"subnets4":[{"pool":` + pool + `}]}`, "global/endname/n/web": `"e"`,
		"ipam/pools/GlobalDefault/p": `{"schema":1,"instance":"i","prefix":"10.0.0.0/24"}`, "ipam/addresses/i/10.0.0.2": `{"schema":1,"node":"me"}`,
	}
	f.Fuzz(func(t *testing.T, key, value string) {
		switch err := (worker.Worker{ID: "me"}).May(records, []remotestore.Write{{Key: key, Value: []byte(value)}}); {
		case err != nil && !errors.Is(err, cnm.Forbidden):
			t.Errorf("error %v", err)
		case err == nil && strings.HasPrefix(key, record.Endpoints) && record.Outline(key, []byte(value)).Node != "me":
			t.Error("the endpoint would outlast the worker's removal")
		}
	})
}
