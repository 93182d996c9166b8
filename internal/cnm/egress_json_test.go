package cnm_test

import (
	"encoding/json"
	"reflect"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

func TestStoredEgress(t *testing.T) {
	want, err := cnm.ParseEgress([]string{"lookup:_ldap._tcp.example.org", "example.org:443/tcp", "network:back,app=db:5432/tcp"}, false)
	if err != nil {
		t.Fatal(err)
	}
	want.KeepOpen = time.Hour
	text, err := json.Marshal(want)
	if err != nil {
		t.Fatal(err)
	}
	const split = `{"allow": ["example.org:443/tcp"], "keepOpen": 3600000000000,
		"destinations": ["lookup:_ldap._tcp.example.org", "example.org:443/tcp", "network:back,app=db:5432/tcp"]}`

	for _, stored := range []string{string(text), split} {
		if got := new(cnm.Egress); json.Unmarshal([]byte(stored), got) != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s is read as %+v", stored, got)
		}
	}
}

func TestBadQualifiers(t *testing.T) {
	for _, text := range []string{"lookup:", "lookup:example.org:53", "lookup:192.0.2.1", "network:back", "network:,app=db", "network:back,example.org"} {
		if d, err := cnm.ParseDestination(text); err == nil {
			t.Errorf("%s is read as %+v", text, d)
		}
	}
}
