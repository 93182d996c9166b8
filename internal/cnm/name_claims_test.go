package cnm

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestNameClaimsRefuseBadInput(t *testing.T) {
	claims := NameClaims{{Name: "db", Projects: []string{"shop"}}}
	full := NameClaims{{Name: "db", Projects: make([]string, maxClaimedNames)}}
	errorOf := func(_ NameClaims, err error) error { return err }

	for name, c := range map[string]struct{ got, want error }{
		"no project":           {errorOf(claims.Claim("", "db")), Invalid},
		"a blank in the name":  {errorOf(claims.Claim("shop", "d b")), Invalid},
		"too many":             {errorOf(full.Claim("shop", "web")), Forbidden},
		"assign to a stranger": {errorOf(claims.Assign("shpo", "db")), NotFound},
		"release twice":        {errorOf(claims.Release("shop", "web")), NotFound},
	} {
		if !errors.Is(c.got, c.want) {
			t.Errorf("%s: got %v, want %v", name, c.got, c.want)
		}
	}
}

func TestQualifiedNameFitsADNSLabel(t *testing.T) {
	branch := strings.Repeat("x", 70)
	one, other := QualifiedName(branch, "web"), QualifiedName(branch, "db")
	if len(one) != 63 || one == other {
		t.Errorf("the names are %q and %q", one, other)
	}
}

// A host of release 0.10.0 publishes its containers' names without regard to claims.
func TestClaimsApplyToAnOlderHostsRecord(t *testing.T) {
	claims := NameClaims{{Name: "web", Projects: []string{"production", "staging"}, Qualified: true}}

	for _, c := range []struct {
		project, keeps string
		record         Named
		want           string
	}{
		{"staging", "", Named{Names: []string{"c1", "web", "id"}}, "[c1 staging-web id] []"},
		{"staging", "", Named{Names: []string{"c1", "staging-web", "id"}}, "[c1 staging-web id] []"},
		{"staging", "web", Named{Names: []string{"c1", "web", "id"}}, "[c1 staging-web web id] []"},
		{"staging", "", Named{Names: []string{"c1", "id"}, Withheld: map[string]string{"web": "sick"}}, "[c1 id] [staging-web]"},
		{"production", "", Named{Names: []string{"c1", "web", "id"}}, "[c1 web production-web id] []"},
	} {
		got := c.record
		got.applyClaims(ProjectMember{Project: c.project, Services: []string{"web"}}, claims, c.keeps)
		if text := fmt.Sprint(got.Names, slices.Sorted(maps.Keys(got.Withheld))); text != c.want {
			t.Errorf("%s with %v: got %s, want %s", c.project, c.record.Names, text, c.want)
		}
	}
}
