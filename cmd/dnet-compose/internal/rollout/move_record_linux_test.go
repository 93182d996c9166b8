package rollout

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

func TestPrintedCommandBringsACopyBack(t *testing.T) {
	const standIns = `dnet() { echo "$*"; }; sudo() { "$@"; }; ssh() { shift 4; eval "$1"; }; `
	const copies = `mkdir "my data" aside; echo moved >"my data/row"; echo earlier >aside/row; `

	for _, facts := range []survey.Facts{{}, {SSH: []string{"host2"}}} {
		m := &dataMove{Executor: &Executor{}, action: plan.MoveData{Services: []string{"db"}}, to: &fleet.Host{Facts: facts}}
		m.to.Storage.Sudo = facts.SSH != nil

		shell := exec.Command("sh", "-ec", standIns+copies+m.commandToSwap("my data", "aside")+`; cat "my data/row" aside/row`)
		shell.Dir = t.TempDir()
		output, err := shell.CombinedOutput()

		const want = "compose stop db compose start db earlier moved"
		if got := strings.Join(strings.Fields(string(output)), " "); err != nil || got != want {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
}
