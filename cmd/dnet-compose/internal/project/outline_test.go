package project

import (
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

func TestOnlyARollbackLoadsTheSecretsOfAnOutline(t *testing.T) {
	outline := versions.Outline{Directory: "/srv/shop", Compose: `{services: {web: {image: "box:$$1", secrets: [token]}},
  secrets: {token: {environment: TOKEN}}, volumes: {data: {}}}`}

	for verb, wantsSecrets := range map[string]bool{"rollback": true, "start": false, "down": false} {
		file, err := OutlineFile(outline, verb)
		text := string(file)

		keepsRest := strings.Contains(text, "box:$$1") && strings.Contains(text, "data:")
		if err != nil || !keepsRest || strings.Contains(text, "token") != wantsSecrets {
			t.Errorf("%s loads %q, %v", verb, text, err)
		}
	}
}

func TestOutlineCannotUseTheReadersMachine(t *testing.T) {
	load := func(compose string) (string, error) {
		text, err := OutlineFile(versions.Outline{Project: "shop", Directory: "/srv/shop", Compose: compose}, "rollback")
		return string(text), err
	}

	for compose, want := range map[string]string{
		`{include: [/home/ana/other.yaml]}`:                     `unexpected key "include"`,
		`{configs: {a: {environment: TOKEN}}}`:                  `unexpected key "configs"`,
		`{name: other}`:                                         "another project",
		`{services: {web: {image: "${TOKEN}"}}}`:                "refers to a variable",
		`{services: {web: {image: "$$$TOKEN"}}}`:                "refers to a variable",
		`{services: {web: {image: "\x24TOKEN"}}}`:               "refers to a variable",
		`{services: {web: {1: a, env_file: /home/ana/.env}}}`:   "not a string",
		`{volumes: {data: {driver_opts: {device: "$HOME/a"}}}}`: "refers to a variable",
	} {
		if _, err := load(compose); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s gives %v, want %q", compose, err, want)
		}
	}

	for _, compose := range []string{
		`{services: {web: {image: a, env_file: /home/ana/.env}}}`,
		`{services: {web: {image: a, provider: {type: /home/ana/tool}}}}`,
		`{services: {web: {image: a, <<: {extends: {file: /home/ana/a.yaml, service: a}}}}}`,
		"services: {web: {image: a}}\n---\ninclude: [/home/ana/a.yaml]",
		`{services: {web: {image: a}}, secrets: {key: {environment: ana_key}}}`,
	} {
		if text, err := load(compose); err != nil || strings.Contains(text, "ana") || !strings.Contains(text, "image: a") {
			t.Errorf("%s becomes %q, %v", compose, text, err)
		}
	}
}
