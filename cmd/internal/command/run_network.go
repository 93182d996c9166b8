package command

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// bridgeNetwork is Docker's name for its default network.
const bridgeNetwork = "bridge"

// none reports whether the flags include "--network none". It returns an error if that flag is combined with other
// networks, addresses or published ports. It also rejects "--network container:NAME", because "dnet exec" serves that
// purpose.
func (f *runFlags) none() (bool, error) {
	for _, network := range f.networks {
		if name, container, found := strings.Cut(network, ":"); found && strings.EqualFold(name, httpapi.ContainerNetwork) {
			return false, advise(invalid("network", network, "use exec to run a command in the network of another container"), shellcmd.New("dnet exec", container).Program("PROGRAM").String())
		}
	}
	switch {
	case !slices.ContainsFunc(f.networks, func(name string) bool { return strings.EqualFold(name, httpapi.NoNetwork) }):
		return false, nil
	case len(f.networks) > 1:
		return false, cnm.E("", cnm.Invalid, errors.New("network none cannot be combined with others; omit one of them"))
	case len(f.addresses) > 0 || len(f.publish) > 0 || f.mac != "":
		return false, cnm.E("", cnm.Invalid, errors.New("without a network there are no addresses and no published ports"))
	}
	return true, nil
}

// chooseNetworks rewrites the sandbox and connect requests of "dnet run" for special network names: "host" selects the
// host's network namespace, and names such as "bridge" select the daemon's default network. An existing network with
// such a name takes precedence. It returns the default network's name if that network is used.
func chooseNetworks(ctx context.Context, c *client.Client, create *httpapi.SandboxCreate, connect map[string]httpapi.NetworkConnect) (byDefault string, err error) {
	for _, name := range slices.Collect(maps.Keys(connect)) {
		if name != "" && !strings.EqualFold(name, bridgeNetwork) && httpapi.MeaningOfNetwork(name) == "" {
			continue
		}
		isHost := strings.EqualFold(name, httpapi.HostNetwork)
		if name != "" {
			found, err := c.Networks(ctx, client.NetworkFilter{Name: name})
			if err != nil {
				return "", err
			}
			if len(found) > 0 && found[0].Type != httpapi.HostNetwork {
				continue
			}
			isHost = isHost || len(found) > 0
		}
		if isHost {
			return "", onHost(create, connect)
		}
		info, err := c.Info(ctx)
		if err != nil {
			return "", err
		}
		if info.DefaultNetwork == "" {
			return "", advise(cnm.E("", cnm.Invalid, errors.New("the daemon has no default network")), "choose one with --network, or use --network none")
		}
		connect[info.DefaultNetwork] = connect[name]
		if name != info.DefaultNetwork {
			delete(connect, name)
		}
		byDefault = info.DefaultNetwork
	}
	return byDefault, nil
}

// onHost changes the requests to use the host's network namespace. It returns an error if they also ask for addresses,
// published ports or other networks.
func onHost(create *httpapi.SandboxCreate, connect map[string]httpapi.NetworkConnect) error {
	if len(connect) > 1 {
		return cnm.E("", cnm.Invalid, errors.New("network host cannot be combined with others; omit one of them"))
	}
	for name, body := range connect {
		if len(create.Ports) > 0 || body.IPv4.IsValid() || body.IPv6.IsValid() || body.MAC != "" {
			return cnm.E("", cnm.Invalid, fmt.Errorf("on network %s the command uses the host's addresses and ports: omit --publish, --ip and --mac", name))
		}
		delete(connect, name)
	}
	create.UseDefaultSandbox = true
	if create.HostName == create.ContainerID {
		create.HostName = ""
	}
	return nil
}
