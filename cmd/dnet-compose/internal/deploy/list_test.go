package deploy

import (
	"context"
	"io"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/cmd/internal/composefile"
)

// fixedOutput is a Docker client that always prints the same text.
type fixedOutput struct {
	programs
	text string
}

func (f fixedOutput) docker(_ context.Context, _ *host, call dockerCall) error {
	_, err := io.WriteString(call.stdout, f.text)

	return err
}

func TestTableOmitsALineThatIsNotJSON(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.place("{services: {web: {image: app}}}", "host1 web")
		placed, err := placement.New(s.project, s.lines)
		s.must(err)

		var printed [][]string
		j := &job{
			console: &console{table: func(_ []string, rows [][]string, _ bool) { printed = rows }},
			fleet:   &fleet{hosts: []*host{{Facts: placement.Facts{Name: "host1"}}}},
			compose: &composeRunner{
				console:  &console{},
				programs: fixedOutput{text: "a stray line\n" + `{"Name":"app-web-1"}`},
				project:  &project{Project: &composefile.Project{Project: s.project}, placement: placed},
				scratch:  s.scratch,
			},
		}

		if j.printTable(s.t.Context()) == nil {
			s.t.Error("the stray line is not reported")
		}
		if len(printed) != 1 || printed[0][1] != "app-web-1" {
			s.t.Errorf("the table has the rows %q, want only that of app-web-1", printed)
		}
	})
}
