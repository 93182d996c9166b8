package project

import (
	"fmt"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
)

func TestBadParallelism(t *testing.T) {
	for options, want := range map[string]string{
		"service web: parallelism":                               "want parallelism=NUMBER",
		"service web: parallelism=-1":                            "want parallelism=NUMBER",
		"service web: parallelism=all":                           "want parallelism=NUMBER",
		"service web: parallelism=99999999999999999999":          "want parallelism=NUMBER",
		"service web: parallelism=1\nservice web: parallelism=2": `compose.hosts:3: service "web" has the option parallelism twice`,
		"service wbe: parallelism=1":                             `no service "wbe"`,
		"network default: parallelism=1":                         "unknown option",
	} {
		_, err := New(projecttest.Load(t, "services: {web: {image: x}}"), "a\n"+options)
		projecttest.Contains(t, options, fmt.Sprint(err), want)
	}
}
