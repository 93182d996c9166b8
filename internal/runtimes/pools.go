package runtimes

import (
	"context"
	"slices"
)

// ListCatchAllNetworks returns the sorted names of the Docker networks of the plugin whose subnet Docker shows as 0.0.0.0/0
// or ::/0. It returns none for a Docker before 28, which cannot create a network without such a pool.
func ListCatchAllNetworks(ctx context.Context, o Options) (names []string, _ error) {
	if o.Plugin == "" || absent(&runtime{api: o.Containers.api, name: "Docker"}) {
		return nil, nil
	}

	ctx, cancel := context.WithTimeout(ctx, strayTime)
	defer cancel()

	type pool struct{ Subnet string }
	networks, err := get[[]struct {
		Name, Driver string
		EnableIPv4   *bool // since Docker 28
		IPAM         struct{ Config []pool }
	}](ctx, o.Containers.api, "/networks")

	for _, n := range networks {
		isCatchAll := slices.Contains(n.IPAM.Config, pool{"0.0.0.0/0"}) || slices.Contains(n.IPAM.Config, pool{"::/0"})
		if n.Driver == o.Plugin && n.EnableIPv4 != nil && isCatchAll {
			names = append(names, n.Name)
		}
	}

	slices.Sort(names)
	return names, err
}
