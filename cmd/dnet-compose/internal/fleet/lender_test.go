package fleet

import (
	"net/http"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/httpapi"
)

func TestChooseLender(t *testing.T) {
	// Each host's list names the members. A capital letter is a worker, and "?" follows a host without quorum.
	for lists, want := range map[string]string{
		"a b;a b":     "a",
		"A b;A b":     "b",
		"a? b;a b":    "b",
		"a? b;a b?":   "a",
		"a b;A b":     "b", // a claims a role that it lacks
		"a b;b":       "b", // a claims to be in the cluster of b
		"a;b":         "a", // the plan refuses b
		"a b;b?":      "a", // the list of b is old
		"a b;A B":     "a says that it is an administrator of the cluster, but b denies that",
		"a B;A b":     "b says that it is an administrator of the cluster, but a denies that",
		"A B c;A B c": "no administrator host of the cluster answers",
		";":           "run: dnet --host ssh://a cluster add b",
	} {
		f := &Fleet{}
		var parsed []memberList

		for i, text := range strings.Split(lists, ";") {
			name := string(rune('a' + i))
			list := memberList{host: &Host{Facts: survey.Facts{Name: name, ID: name}}}
			f.Hosts = append(f.Hosts, list.host)
			f.Listed = append(f.Listed, project.Host{Name: name})

			for word := range strings.FieldsSeq(text) {
				member := httpapi.Host{ID: strings.ToLower(word[:1]), Worker: word != strings.ToLower(word)}
				if strings.HasSuffix(word, "?") {
					member.Status = httpapi.HostNoQuorum
				}
				list.members = append(list.members, member)
			}
			if text != "" {
				parsed = append(parsed, list)
			}
		}

		lender, err := f.chooseLender(parsed)
		if (err == nil && lender.Name != want) || (err != nil && (len(want) == 1 || !strings.Contains(err.Error(), want))) {
			t.Errorf("%s: got %v, %v; want %s", lists, lender, err, want)
		}
	}
}

type roundTripFunc func(*http.Request) (*http.Response, error)

func (f roundTripFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }
