package cmdline

import (
	"testing"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/target"
	"github.com/docker/libnetwork/cmd/internal/command"
	"github.com/docker/libnetwork/cmd/internal/composefile"
)

func TestPrintedCommandsKeepTheProjectOfVariables(t *testing.T) {
	t.Setenv("COMPOSE_FILE", "staging.yaml")
	t.Setenv("COMPOSE_PROFILES", "tools")

	loaded := &composefile.Project{
		Project:   &types.Project{Name: "staging", Profiles: []string{"tools"}},
		Files:     []string{"/my app/staging.yaml"},
		PlainName: "shop",
	}
	request := plan.Request{Selectors: FormatSelectors(command.ComposeCall{}, target.Selection{}, loaded)}

	const want = "dnet compose '--file=/my app/staging.yaml' --profile=tools --project-name=staging down"
	if got := request.Command("down"); got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}
