package deploy

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

func TestRecordedLocalhostIsNotTheLaptop(t *testing.T) {
	for _, isOld := range []bool{false, true} {
		withSite(t, func(s *fakeSite) {
			s.publish("app", "1")
			s.place("services: {db: {image: app}}", "localhost db;host2")
			s.succeeds("up")
			if isOld {
				s.editRecord(func(r *versions.Record) { r.Outline.Members = nil })
			}

			s.via("host2", func() { s.succeeds("stop db") })
			if db := s.containerOf("db"); db.ID == "" || db.Started != "" {
				s.t.Errorf("the host has %+v, with an earlier record: %t", db, isOld)
			}
		})
	}
}

func TestRecordedNameLeadsToAnotherHost(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.succeeds("up")

		s.aliases["host3"] = "host2"
		s.via("host1", func() { s.fails("exec db true", "host3", "but to another machine") })
	})
}

func TestRecordOfAWorkerOrOfAnotherProject(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.succeeds("up")

		s.host("host2").worker = true
		s.via("host2", func() { s.fails("ps", "has no record of project") })

		s.editRecord(func(r *versions.Record) { r.Outline.Project = "other" })
		s.via("host1", func() { s.fails("stop", "names another project") })
	})
}

func TestRollbackRefusesADefinitionThatUsesTheLaptop(t *testing.T) {
	for key, value := range map[string]string{
		"command":        `["${HOME}"]`,
		"extends":        `{"file": "/home/alice/other.yaml", "service": "a"}`,
		"provider":       `{"type": "sh"}`,
		"use_api_socket": `true`,
		"security_opt":   `["seccomp=/home/alice/.docker/config.json"]`,
		"post_start":     `[{"command": ["true"], "environment": {"PATH": null}}]`,
	} {
		withShop(t, func(s *fakeSite) {
			s.succeeds("up")
			s.usePassword("second")
			s.succeeds("up")

			s.editRecord(func(r *versions.Record) {
				if previous := r.Of("db").Previous; previous.IsComplete() {
					previous.Definition[key] = json.RawMessage(value)
				}
			})
			s.keepsContainers(key, func() { s.fails("rollback db", `the recorded version of service "db" is refused`) })
		})
	}
}

func TestRollbackDropsARecordedEnvFile(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.succeeds("up")
		s.usePassword("second")
		s.succeeds("up")

		s.editRecord(func(r *versions.Record) {
			if previous := r.Of("db").Previous; previous.IsComplete() {
				previous.Definition["env_file"] = json.RawMessage(`["/home/alice/notes.env"]`)
			}
		})
		s.succeeds("rollback db")

		if text, err := os.ReadFile(filepath.Join(s.scratch, "rollback.yaml")); err != nil || strings.Contains(string(text), "notes.env") {
			s.t.Errorf("Compose has loaded %s, %v", text, err)
		}
	})
}
