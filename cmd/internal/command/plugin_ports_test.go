package command

import (
	"testing"

	"github.com/docker/libnetwork/internal/plugin/protocol"
)

func TestPluginPortsBracketIPv6(t *testing.T) {
	for hostIP, want := range map[string]string{
		"":        ":8080->80/tcp",
		"0.0.0.0": "0.0.0.0:8080->80/tcp",
		"::":      "[::]:8080->80/tcp",
	} {
		if got := portTexts([]protocol.PortBinding{{Proto: 6, Port: 80, HostIP: hostIP, HostPort: 8080}}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
