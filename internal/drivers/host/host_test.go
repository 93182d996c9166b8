package host_test

import (
	"errors"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/host"
)

func TestOnlyTheHostsNamespaceJoins(t *testing.T) {
	driver := host.New()
	ep := &cnm.Endpoint{Interface: "eth0"}
	if _, err := driver.Attach(nil, &cnm.Network{}, ep, &cnm.Sandbox{Namespace: cnm.Namespace{Path: "/run/ns"}}); !errors.Is(err, cnm.Forbidden) {
		t.Errorf("error %v, want forbidden", err)
	}
	parts, err := driver.Attach(nil, &cnm.Network{}, ep, &cnm.Sandbox{Namespace: cnm.Namespace{Kind: cnm.HostNamespace}})
	if err != nil || len(parts) != 0 || ep.Interface != "" {
		t.Errorf("parts %v, interface %q, error %v", parts, ep.Interface, err)
	}
}
