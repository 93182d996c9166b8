package rollout

import (
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
)

func TestMayBeDenied(t *testing.T) {
	var file plan.PrivateFile
	file.Mode = 0o640
	file.GID = 50

	for _, test := range []struct {
		user  string
		owner int
		want  bool
	}{
		{"", 0, false}, {"root", 1000, false}, {"0:0", 1000, false}, {"1000", 1000, false}, {"1000:50", 0, false},
		{"node", 1000, false}, {"node", 0, true}, {"1000", 0, true}, {"1001:51", 1000, true},
	} {
		file.UID = test.owner
		if got := mayBeDenied(test.user, file); got != test.want {
			t.Errorf("user %q and owner %d: got %t", test.user, test.owner, got)
		}
	}
}
