package libnetwork

import (
	"errors"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
)

func TestTakenVersion(t *testing.T) {
	for value, want := range map[string]error{"": nil, `{"version":1}`: nil, `{"version":2}`: cnm.Unsupported} {
		if err := checkTaken([]byte(value)); !errors.Is(err, want) {
			t.Errorf("%q: got %v, want %v", value, err, want)
		}
	}
}
