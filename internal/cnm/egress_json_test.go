package cnm_test

import (
	"encoding/json"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// TestStoredEgress checks that release 0.3.0 finds only destinations that it can parse.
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
	var old struct{ Allow []string }
	if err := json.Unmarshal(text, &old); err != nil || !slices.Equal(old.Allow, []string{"example.org:443/tcp"}) {
		t.Errorf("the earlier release reads %q, %v", old.Allow, err)
	}
	if got := new(cnm.Egress); json.Unmarshal(text, got) != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%s is read as %+v", text, got)
	}
}

func TestBadQualifiers(t *testing.T) {
	for _, text := range []string{"lookup:", "lookup:example.org:53", "lookup:192.0.2.1", "network:back", "network:,app=db", "network:back,example.org"} {
		if d, err := cnm.ParseDestination(text); err == nil {
			t.Errorf("%s is read as %+v", text, d)
		}
	}
}
