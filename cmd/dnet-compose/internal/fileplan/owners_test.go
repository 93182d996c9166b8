package fileplan

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

func TestDirectoryOfAnotherProject(t *testing.T) {
	const (
		directory  = "/srv/app"
		stopFirst  = "down --remove-orphans"
		handOver   = "tee /srv/app/" + mounted.OwnersFile
		belongs    = "belongs to project shop"
		onlyCopied = "which is deployed in \"/srv/shop\""
	)

	model := loadMounts(t, "")
	claim := func(directory string, projects ...string) []mounted.Claim {
		return []mounted.Claim{{Directory: directory, Projects: projects}}
	}

	for _, test := range []struct {
		name, refusal string
		claims        []mounted.Claim
		recorded      versions.Outline
		isRunning     bool
		advice        []string
	}{
		{name: "its own", claims: claim(directory, "app")},
		{name: "shared already", claims: claim(directory, "app", "shop")},
		{name: "another's", claims: claim(directory, "shop"), refusal: "project: directory /srv/app-2", advice: []string{stopFirst, handOver}},
		{name: "another's, below its own", claims: slices.Concat(claim(directory, "shop"), claim("/srv", "app")), refusal: belongs, advice: []string{stopFirst, handOver}},
		{name: "below another's", claims: claim("/srv", "shop"), recorded: versions.Outline{Project: "shop", Directory: "/srv/shop"}, refusal: belongs},
		{
			name: "a copy of another's", claims: claim(directory, "shop"), recorded: versions.Outline{Project: "shop", Directory: "/srv/shop"},
			refusal: onlyCopied, advice: []string{handOver},
		},
		{
			name: "a copy in which the other runs", claims: claim(directory, "shop"), recorded: versions.Outline{Project: "shop", Directory: "/srv/shop"},
			isRunning: true, refusal: belongs, advice: []string{stopFirst, handOver},
		},
		{
			name: "another's by its record too", claims: claim(directory, "shop"), recorded: versions.Outline{Project: "shop", Directory: directory},
			refusal: belongs, advice: []string{stopFirst, handOver},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := newFileSite(t, model, "a;b web")
			s.A.Ownership.Claims = claim(directory, "blog") // the project has no service there
			s.B.Ownership = mounted.Ownership{Exists: true, Claims: test.claims}
			s.Others = []*versions.Record{{Outline: &versions.Outline{Project: "wiki", Directory: "/srv/wiki"}}, {Outline: &test.recorded}}
			if test.isRunning {
				s.startWeb(s.B, 1).Labels[project.LabelProject] = "shop"
			}

			checked := s.newPlanner().CheckOwners()
			checkRefusal(t, checked, test.refusal)

			advice := lists.Filter([]string{stopFirst, handOver}, func(text string) bool { return strings.Contains(fmt.Sprint(checked.Err()), text) })
			projecttest.Prints(t, "the advice", advice, fmt.Sprint(test.advice))
		})
	}
}

func TestDirectoryIsClaimedOnceItIsUsed(t *testing.T) {
	const none, claimed = "[]", "[{b {/srv/app [app]}}]"

	withDirectory := func(s *fileSite) { s.B.Ownership.Exists = true }

	for _, test := range []struct {
		name, volumes, want string
		change              func(*fileSite)
	}{
		{name: "a mount inside it", volumes: "./db:/db", want: claimed},
		{name: "a mount outside it", volumes: "/opt/db:/db", want: none},
		{name: "a mount of a service that is left out", volumes: "./db:/db", change: func(s *fileSite) { s.request.Services = nil }, want: none},
		{name: "a read-only mount of all of it", volumes: ".:/app:ro", want: claimed},
		{name: "a mount of all of it as data", volumes: ".:/db", change: withDirectory, want: none},
		{name: "an existing directory", change: withDirectory, want: claimed},
		{name: "a claim", volumes: "./db:/db", change: func(s *fileSite) { s.B.AwaitsClaim = false }, want: none},
		{
			name: "a copied secret", want: claimed,
			change: func(s *fileSite) {
				s.placed = surveytest.Place(t, projecttest.Load(t, "services: {web: {image: x, secrets: [key]}}\nsecrets: {key: {file: ./site}}"), "a;b web")
				s.setFiles(sitePath, contents{".": "1"}, nil)
			},
		},
		{
			name: "a project that shares it", volumes: "./db:/db", want: "[{b {/srv/app [app shop]}}]",
			change: func(s *fileSite) {
				s.B.OtherClaims = []mounted.Claim{{Directory: "/srv/app", Projects: []string{"shop", "app"}}}
			},
		},
	} {
		s := newFileSite(t, loadMounts(t, test.volumes), "a;b web")
		s.B.AwaitsClaim = true
		if test.change != nil {
			test.change(s)
		}

		planner, _ := s.stageFiles()
		projecttest.Prints(t, "with "+test.name+", the claim", planner.PlanClaims(), test.want)
	}
}
