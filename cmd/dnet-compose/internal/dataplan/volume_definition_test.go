package dataplan

import (
	"fmt"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
)

func TestVolumeGetsAnotherDefinition(t *testing.T) {
	const file = `{services: {db: {image: x, volumes: ["data:/data", /tmp/x, "./conf:/conf"]}}, volumes: {data: {name: data, %s}}}`
	// Only the refusal for a volume without data of its own may advise its removal.
	const keep = "refused: b: volume data exists with another driver or other options, which cannot change"
	const replace = "refused: b: volume data exists...holds no data itself...down db...docker volume rm data...up"

	labels := map[string]string{project.LabelProject: "app"}
	plain := survey.Volume{Driver: "local", Labels: labels}
	bind := survey.Volume{Driver: "local", Labels: labels, Options: map[string]string{"type": "none", "o": "bind", "device": "/mnt/x"}}
	nfs := survey.Volume{Driver: "local", Labels: labels, Options: map[string]string{"type": "nfs"}}
	plugin := survey.Volume{Driver: "ebs", Labels: labels}
	unlabelled := survey.Volume{Driver: "ebs"}

	for _, test := range []struct {
		name                      string
		existing                  survey.Volume
		definition, command, want string
	}{
		{"unchanged", plain, "", "", ""},
		{"new labels", plain, "labels: {tier: gold}", "", "keeps its labels"},
		{"a new driver", plain, "driver: ebs", "", keep},
		{"new options", plain, "driver_opts: {type: nfs}", "", keep},
		{"no driver any more", plugin, "", "", keep},
		{"no bind any more", bind, "", "", replace},
		{"no NFS any more", nfs, "", "", replace},
		{"the user has made it", unlabelled, "", "", ""},
		{"but with another driver", unlabelled, "driver: local", "", keep},
		{"or with other options", unlabelled, "driver_opts: {type: nfs}", "", keep},
		{"it is external", plugin, "external: true", "", ""},
		{"start ignores the file", plain, "driver: ebs", "start", ""},
	} {
		s := surveytest.NewSite()
		test.existing.Name = "data"
		s.B.Volumes = []survey.Volume{test.existing}

		p := surveytest.Place(t, projecttest.Load(t, fmt.Sprintf(file, test.definition)), "a;b db")
		wantMessages(t, test.name, New(p, s.Survey, requestFor(test.command)).CheckVolumes(), test.want)
	}
}
