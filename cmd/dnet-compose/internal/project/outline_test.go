package project

import (
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

func TestOnlyARollbackLoadsTheSecretsOfAnOutline(t *testing.T) {
	outline := versions.Outline{Compose: `{services: {web: {image: "box:$$1", secrets: [token]}},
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
