package deploy

import (
	"context"
	"io"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/internal/command"
	"github.com/docker/libnetwork/cmd/internal/composefile"
)

// fixedOutput is a Docker client that always prints the same text.
type fixedOutput struct {
	fleet.Programs
	text string
}

func (f fixedOutput) Docker(_ context.Context, _ *fleet.Host, call fleet.DockerCall) error {
	_, err := io.WriteString(call.Stdout, f.text)

	return err
}

func TestTableOmitsALineThatIsNotJSON(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.place("{services: {web: {image: app}}}", "host1 web")
		placed, err := project.New(s.project, s.lines)
		s.must(err)

		var printed [][]string
		call := command.ComposeCall{Verb: "ps", Table: func(_ []string, rows [][]string, _ bool) { printed = rows }}
		loaded := &source{Project: &composefile.Project{Project: s.project}, placed: placed}
		j := newJob(call, loaded, environment{programs: fixedOutput{text: "a stray line\n" + `{"Name":"app-web-1"}`}, scratch: s.scratch})
		j.fleet.Hosts = []*fleet.Host{{Facts: survey.Facts{Name: "host1"}}}
		j.compose = j.compose.WithOverrides(j.chooseOverrides(survey.Survey{}, nil))

		if j.printTable(s.t.Context()) == nil {
			s.t.Error("the stray line is not reported")
		}
		if len(printed) != 1 || printed[0][1] != "app-web-1" {
			s.t.Errorf("the table has the rows %q, want only that of app-web-1", printed)
		}
	})
}
