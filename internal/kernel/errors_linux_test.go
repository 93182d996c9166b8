package kernel

import (
	"errors"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

func TestKernelLimitsAreNamed(t *testing.T) {
	if err := changeError(netstate.Change{Object: netstate.Link{}}, unix.EXFULL); !errors.Is(err, cnm.Exhausted) || !strings.Contains(err.Error(), "1023") {
		t.Errorf("a full bridge: %v", err)
	}
	for release, old := range map[string]bool{"5.4.0-42-generic": true, "5.10.0": false} {
		if err := blameOldKernel(unix.EINVAL, release); strings.Contains(err.Error(), "Linux 5.6") != old {
			t.Errorf("%s: %v", release, err)
		}
	}
}
