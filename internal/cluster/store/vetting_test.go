package store

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/memory"
)

// reader is a table whose watches the test plays, in any order.
type reader struct {
	*Table
	t *testing.T
}

const (
	appRecord = `{"schema":3,"id":"app","tunnelID":5000,"ipam":{"driver":"default"},"subnets4":[{"pool":{"id":"GlobalDefault/p","prefix":"10.0.0.0/16"}}]}`
	claimKey  = "ipam/addresses/i/"
)

func newReader(t *testing.T) reader {
	r := reader{newTable(), t}
	r.see(cluster.Admissions+"admin", `{}`, cluster.Admissions+"worker", `{"worker":true}`, keyNetwork+"app", appRecord,
		"ipam/pools/GlobalDefault/p", `{"schema":1,"instance":"i"}`)
	return r
}

// see delivers keys with their values, one at a time. An empty value is a deletion.
func (r reader) see(pairs ...string) {
	for i := 0; i < len(pairs); i += 2 {
		key, changes := pairs[i], []cnm.StoreChange{{Key: pairs[i], Value: []byte(pairs[i+1])}}
		if pairs[i+1] == "" {
			changes[0] = cnm.StoreChange{Key: key, Deleted: true}
		}
		switch {
		case strings.HasPrefix(key, keyEndpoints):
			r.note(false, changes)
		case strings.HasPrefix(key, cluster.Admissions):
			r.noteAdmissions(false, changes)
		case strings.HasPrefix(key, keyNetwork):
			r.noteNetworks(changes)
			r.reconsider(changes)
		default:
			r.noteEvidence(changes)
		}
	}
}

// want checks the host and addresses of the endpoint that is in effect, and how many records are ignored.
func (r reader) want(when, id, want string, ignored int) {
	r.t.Helper()
	got := ""
	if p := r.RemoteEndpoints("app")[id]; p != nil {
		got = fmt.Sprint(p.Node, p.Addresses)
	}
	if got != want || len(r.Ignored()) != ignored {
		r.t.Errorf("%s: %q is in effect, want %q; ignored: %v, want %d", when, got, want, r.Ignored(), ignored)
	}
}

func endpoint(node, name, address, more string) string {
	return fmt.Sprintf(`{"schema":3,"node":%q,"networkID":"app","name":%q,"names":[%[2]q],"addresses":[%q],"future":1%s}`, node, name, address, more)
}

func claim(node string) string { return `{"schema":1,"node":"` + node + `"}` }

func TestClaimsInAnyOrder(t *testing.T) {
	r, key := newReader(t), endpointKey("app", "e")
	r.see(key, endpoint("worker", "web", "10.0.0.2", ""))
	r.want("before its claims", "e", "", 1)
	r.see(claimKey+"10.0.0.2", claim("worker"))
	r.want("before the claim of its name", "e", "", 1)
	r.see("global/endname/app/web", `"e"`)
	r.want("with its claims", "e", "worker[10.0.0.2]", 0)

	r.see("global/endname/app/web", "", key, endpoint("worker", "www", "10.0.0.2", ""))
	r.want("in the middle of a rename", "e", "worker[10.0.0.2]", 1)
	r.see("global/endname/app/www", `"e"`, claimKey+"10.0.0.2", "", key, endpoint("worker", "www", "10.0.0.2", `,"ended":true`))
	r.want("after a restore has lost its claim", "e", "worker[10.0.0.2]", 0)

	r.see(claimKey+"10.0.0.2", claim("worker"), endpointKey("app", "f"), endpoint("admin", "db", "10.0.0.2", ""))
	r.want("while the claim is still its own", "e", "worker[10.0.0.2]", 0)
	r.see(claimKey+"10.0.0.2", claim("admin"))
	r.want("when another host has the address", "e", "", 1)
	r.want("the other host", "f", "admin[10.0.0.2]", 1)
	r.see(key, "")
	r.want("after its deletion", "e", "", 0)
	if len(r.reads)+len(r.readers) > 0 || len(r.keys) != 1 {
		t.Errorf("left behind: %v, %v, %v", r.reads, r.readers, r.keys)
	}
}

func TestServiceStaysDuringTransfer(t *testing.T) {
	r, key := newReader(t), endpointKey("app", "s")
	const service = `,"service":true,"healthCheck":"tcp:80"`
	r.see(key, endpoint("admin", "web", "10.0.0.2", service), "global/endname/app/web", `"s"`, key, endpoint("worker", "web", "10.0.0.2", service))
	r.want("before the claim has moved", "s", "admin[10.0.0.2]", 1)
	r.see(claimKey+"10.0.0.2", claim("worker"))
	r.want("on the worker", "s", "worker[10.0.0.2]", 0)
	r.see(claimKey+"10.0.0.2", claim("admin"))
	r.want("when the claim moves back first", "s", "worker[10.0.0.2]", 0)
	r.see("global/endname/app/web", `"other"`)
	r.want("when another service has the name", "s", "", 1)
}

func TestBadRecordIsIgnoredAlone(t *testing.T) {
	for _, bad := range []string{
		endpoint("worker", "web", "198.51.100.2", ""), endpoint("worker", "web", "10.0.0.2", `,"mac":"ff:ff:ff:ff:ff:ff"`),
		endpoint("worker", "web", "10.0.0.2", `,"service":true,"implied":true,"healthCheck":"tcp:1"`), endpoint("admin", "web", "198.51.100.2", ""),
	} {
		r, key := newReader(t), endpointKey("app", "e")
		r.see(endpointKey("app", "f"), endpoint("admin", "db", "10.0.0.3", ""), claimKey+"10.0.0.2", claim("worker"), "global/endname/app/web", `"e"`,
			key, endpoint("worker", "web", "10.0.0.2", ""), key, bad)
		r.want(bad, "e", "", 1)
		r.want(bad, "f", "admin[10.0.0.3]", 1)
		if value, noted := r.dirty[key]; !noted || value != nil {
			t.Errorf("%s: the last view gets %s", bad, value)
		}
	}
}

func networkWith(subnet string) *cnm.Network {
	return &cnm.Network{ID: "app", Driver: "overlay", Scope: cnm.Global, TunnelID: 5000, Subnets4: []cnm.Subnet{{Pool: cnm.Pool{Prefix: netip.MustParsePrefix(subnet)}}}}
}

// Without quorum no claim is known, and the last view counts as it is. But an earlier release may have saved a bad record.
func TestLastViewIsChecked(t *testing.T) {
	disk := memory.New()
	plant(t, disk, keyView, `{"schema":1}`)
	plant(t, disk, keyView+"/"+endpointKey("app", "good"), endpoint("worker", "web", "10.0.0.2", ""))
	plant(t, disk, keyView+"/"+endpointKey("app", "bad"), endpoint("worker", "db", "198.51.100.2", ""))
	r := reader{NewBare(memory.New(), disk, "here"), t}
	r.local.Core.Learn(&cnm.Change{Networks: []cnm.Pair[cnm.Network]{{Is: networkWith("10.0.0.0/16")}}})
	if err := r.Load(t.Context()); err != nil {
		t.Fatal(err)
	}
	r.want("from disk", "good", "worker[10.0.0.2]", 1)
	r.want("from disk", "bad", "", 1)
}

// A change among 10,000 endpoints, half of which wait for claims, checks only the endpoint that it concerns.
func TestChecksAreIncremental(t *testing.T) {
	r := newReader(t)
	for i := range 10_000 {
		id, address := fmt.Sprint("e", i), fmt.Sprintf("10.0.%d.%d", i/250, i%250+1)
		r.see("global/endname/app/"+id, `"`+id+`"`, endpointKey("app", id), endpoint("worker", id, address, ""))
		if i%2 == 0 {
			r.see(claimKey+address, claim("worker"))
		}
	}
	// From here on a check fails for all endpoints but the first few, with a new error for those that wait.
	before := r.Ignored()
	r.networks["app"].Subnets4[0].Pool.Prefix = netip.MustParsePrefix("10.0.0.0/29")
	r.see(claimKey+"10.0.0.2", claim("worker"), endpointKey("app", "e0"), endpoint("worker", "e0", "10.0.0.1", `,"ended":true`), claimKey+"10.0.99.1", claim("admin"))
	errorsBefore := make(map[string]bool)
	for _, ignored := range before {
		errorsBefore[fmt.Sprint(ignored)] = true
	}
	for _, ignored := range r.Ignored() {
		if !errorsBefore[fmt.Sprint(ignored)] {
			t.Fatalf("an endpoint was checked again: %v", ignored)
		}
	}
	if places := r.RemoteEndpoints("app"); len(places) != 5001 || !places["e0"].Ended {
		t.Errorf("%d endpoints are in effect, the first as %+v", len(places), places["e0"])
	}
}

// FuzzRecords delivers any value under each kind of key. The table must survive it, and keep the endpoint of an administrator.
func FuzzRecords(f *testing.F) {
	for _, seed := range []string{
		endpoint("worker", "web", "10.0.0.2", `,"mac":"02:00:00:00:00:01","host":"192.0.2.2","service":true`), claim("worker"), appRecord, `"e"`, `null`,
		`{"schema":3,"id":"worker","reads":4,"keys":[{"endpoint":"192.0.2.2:1"}],"reach":{},"questions":[{"serial":1}]}`, `{"schema":1,"count":1,"worker":7}`,
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, value string) {
		r := newReader(t)
		r.noteHosts(t.Context(), true, []cnm.StoreChange{{Key: keyHost + "worker", Value: []byte(value)}})
		r.see(endpointKey("app", "f"), endpoint("admin", "db", "10.0.0.3", ""), endpointKey("app", "e"), value, "global/endname/app/web", value,
			claimKey+"10.0.0.2", value, releasedKey("app", "worker"), value, cluster.Admissions+"worker", value, keyNetwork+"other", value,
			"ipam/pools/GlobalDefault/p", value, endpointKey("app", "g"), endpoint("worker", "web", "10.0.0.2", ""))
		for _, key := range []string{keyHost + "worker", endpointKey("app", "e"), cluster.Admissions + "worker", keyAnswer + "here/worker"} {
			plant(t, r.store, key, value)
		}
		_, _ = decodeKnown([]byte(value)), decodeReceipt([]byte(value))
		answersErr := r.Requests.readAnswers(t.Context(), make(map[string]json.RawMessage), 1)
		if _, err := r.Hosts(t.Context()); err != nil || answersErr != nil || r.RemoteEndpoints("app")["f"] == nil || r.Cluster() == nil {
			t.Errorf("hosts: %v; answers: %v; endpoints: %v", err, answersErr, r.RemoteEndpoints("app"))
		}
	})
}

func plant(t *testing.T, store cnm.Store, key, value string) {
	t.Helper()
	if err := store.Update(t.Context(), func(tx cnm.Tx) error { return tx.Put(key, []byte(value)) }); err != nil {
		t.Fatal(err)
	}
}
