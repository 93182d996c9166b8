package null_test

import (
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/null"
)

func TestJoinGivesNothing(t *testing.T) {
	ep := &cnm.Endpoint{Interface: "eth0"}
	parts, err := null.New().Attach(nil, &cnm.Network{}, ep, &cnm.Sandbox{Namespace: cnm.Namespace{Path: "/run/ns"}})
	if err != nil || len(parts) != 0 || ep.Interface != "" {
		t.Errorf("parts %v, interface %q, error %v", parts, ep.Interface, err)
	}
}
