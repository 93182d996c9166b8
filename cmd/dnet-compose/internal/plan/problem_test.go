package plan

import (
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
)

func TestRefusalsWithOneCauseAreMerged(t *testing.T) {
	const format = "%s lacks %s"

	var whole, part Plan
	whole.Refuse(format, "a", Merge(lists.Join, "x"))
	part.Refuse(format, "b", Merge(lists.Join, "x"))
	part.Refuse(format, "a", Merge(lists.Join, "y", "x"))
	whole.Include(part)

	if got, want := whole.Err().Error(), "a lacks x, y\nb lacks x"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
