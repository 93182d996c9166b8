package manager

import (
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

func TestRefusalIndentsEveryLineOfAdvice(t *testing.T) {
	const want = "cause\n  Run:\n    first\n    second"

	if got := refusal(cnm.Forbidden, "cause", "Run:", shellcmd.Steps("  first", "  second")).Error(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
