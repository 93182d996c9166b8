package server

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/plugin/protocol"
)

func TestAddressOptions(t *testing.T) {
	overlay := &engine.Network{Name: "shop", Driver: driverOverlay, Scope: cnm.Global}
	for text, want := range map[string]string{
		"10.0.0.5": "[10.0.0.5]", "fd00::5": "[fd00::5]", "fd00::5, 10.0.0.5": "[10.0.0.5 fd00::5]", "::ffff:10.0.0.5": "[10.0.0.5]",
	} {
		draft, err := endpointDraft(overlay, map[string]any{optIP: text}, protocol.Interface{})
		if got := fmt.Sprint(cnm.Addresses(&draft)); err != nil || got != want {
			t.Errorf("ip=%s gives %s, %v", text, got, err)
		}
	}
	for option, values := range map[string][]string{
		optIP:     {"", "db", "10.0.0.5/24", "10.0.0.5,", "10.0.0.5,10.0.0.6", "0.0.0.0", "fe80::1%eth0"},
		optHolder: {"", "service web", "a\nb", "é", strings.Repeat("a", longestHolder+1)},
	} {
		for _, value := range values {
			if _, err := endpointDraft(overlay, map[string]any{option: value}, protocol.Interface{}); !errors.Is(err, cnm.Invalid) {
				t.Errorf("%s=%q: %v", option, value, err)
			}
		}
	}
	local := &engine.Network{Name: "lan", Driver: driverBridge}
	for option, want := range map[string]string{optIP: "use --ip", optHolder: "holds no addresses"} {
		_, err := endpointDraft(local, map[string]any{option: "10.0.0.5"}, protocol.Interface{Address: "10.0.0.2/24"})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s on a network of Docker's: %v", option, err)
		}
	}
}
