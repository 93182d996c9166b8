package record_test

import (
	"testing"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/record"
)

// A worker's endpoint passes with each kind of address management, and only inside the network.
func TestEndpointInEachKindOfNetwork(t *testing.T) {
	const subnet, everything = `"subnets4":[{"gateway":"10.0.0.1/24","aux":{"printer":"10.0.0.9"},"pool":{"id":"GlobalDefault/p","prefix":"10.0.0.0/24"}}]`, `"subnets4":[{"pool":{"prefix":"0.0.0.0/0"}}]`
	for _, c := range []struct {
		network, fields string
		passes          bool
	}{
		{`"ipam":{"driver":"default"},` + subnet, `"addresses":["10.0.0.240"]`, true}, // a spare, taken without quorum
		{`"ipam":{"driver":"default"},` + subnet, `"addresses":["10.0.0.9"]`, false},
		{`"ipam":{"driver":"default"},` + subnet, `"addresses":["10.0.0.240","2001:db8::1"],"mac":"02:00:00:00:00:01","hostAccess":true`, true},
		{`"tunnelID":5000,"ipam":{"driver":"default"},` + subnet, `"addresses":["10.0.0.240","2001:db8::1"]`, false},
		{`"ipam":{"driver":"dhcp"},` + subnet, `"addresses":["10.0.0.77"]`, true},
		{`"ipam":{"driver":"dhcp"},` + subnet, `"addresses":["10.0.0.1"]`, false},
		{`"tunnelID":5000,"ipam":{"driver":"plugin"},` + subnet, `"addresses":["10.0.0.77"]`, true},
		{`"tunnelID":5000,"ipam":{"driver":"plugin"},` + subnet, `"addresses":["10.0.1.77"]`, false},
		{`"ipam":{"driver":"null"},` + everything, `"addresses":["198.51.100.2"]`, true}, // from a network plugin
		{`"tunnelID":5000,"ipam":{"driver":"null"},` + everything, `"addresses":["198.51.100.2"]`, false},
		{`"tunnelID":5000,"ipam":{"driver":"null"},` + everything, `"host":"192.0.2.2","future":{}`, true},
		{`"tunnelID":5000`, `"host":"192.0.2.1"`, false},
		{`"tunnelID":5000,"dynamic":true,"ipam":{"driver":"default"},` + subnet, `"addresses":["10.0.0.77"],"host":"192.0.2.99"`, true},
		{`"schema":99`, `"name":"lost-e"`, true}, // it has yielded its name
		{`"schema":99`, `"name":"db"`, false},
		{`"schema":3`, `"memberOf":"front","ingressPorts":[{"protocol":6,"port":80,"hostPort":8080}]`, true},
		{`"schema":3`, `"memberOf":"front","ingressPorts":[{"protocol":1,"port":80,"hostPort":8080}]`, false},
		{`"schema":3`, `"memberOf":"front","ingressPorts":[{"protocol":6,"port":80,"hostIP":"192.0.2.100","hostPort":80}]`, true},
		{`"schema":3`, `"memberOf":"front","ingressPorts":[{"protocol":6,"port":80,"hostIP":"192.0.2.100","hostPort":80,"floating":true}]`, false},
		{`"schema":3`, `"service":true,"implied":true,"names":["web"]`, true},
		{`"schema":3`, `"service":true,"implied":true,"names":["web","db"]`, false},
		{`"schema":3`, `"service":true,"implied":true,"names":["db"]`, false},
	} {
		stored := map[string][]byte{
			record.Networks + "n": []byte("{" + c.network + "}"), record.NameKey("n", "web"): []byte(`"e"`),
			record.Hosts + "w":           []byte(`{"schema":3,"id":"w","address":"192.0.2.2"}`),
			"ipam/pools/GlobalDefault/p": []byte(`{"schema":1,"instance":"i"}`), "ipam/addresses/i/10.0.0.240": []byte(`{"schema":1,"node":"w","spare":true}`),
		}
		p, err := record.Decode[cluster.RemoteEndpoint]([]byte(`{"schema":3,"node":"w","networkID":"n","name":"web",` + c.fields + "}"))
		if err != nil {
			t.Fatal(err)
		}
		err = record.CheckEndpoint(&record.Snapshot{Read: func(key string) []byte { return stored[key] }}, record.Endpoints+"n/e", p, nil)
		if (err == nil) != c.passes {
			t.Errorf("%s in the network %s: %v", c.fields, c.network, err)
		}
	}
}
