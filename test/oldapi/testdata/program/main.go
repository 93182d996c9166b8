// Command program uses the library as programs did that were written for it between 2017 and 2021.
package main

import (
	"fmt"
	"net"
	"os"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/bitseq"
	"github.com/docker/libnetwork/cluster"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/datastore"
	"github.com/docker/libnetwork/discoverapi"
	"github.com/docker/libnetwork/driverapi"
	"github.com/docker/libnetwork/drivers/bridge"
	"github.com/docker/libnetwork/drivers/overlay/ovmanager"
	"github.com/docker/libnetwork/drivers/remote"
	driverproto "github.com/docker/libnetwork/drivers/remote/api"
	"github.com/docker/libnetwork/drvregistry"
	"github.com/docker/libnetwork/etchosts"
	"github.com/docker/libnetwork/hostdiscovery"
	"github.com/docker/libnetwork/idm"
	"github.com/docker/libnetwork/ipamapi"
	builtinIpam "github.com/docker/libnetwork/ipams/builtin"
	ipamproto "github.com/docker/libnetwork/ipams/remote/api"
	"github.com/docker/libnetwork/ipamutils"
	"github.com/docker/libnetwork/iptables"
	"github.com/docker/libnetwork/ipvs"
	"github.com/docker/libnetwork/netlabel"
	"github.com/docker/libnetwork/netutils"
	"github.com/docker/libnetwork/ns"
	"github.com/docker/libnetwork/options"
	"github.com/docker/libnetwork/portallocator"
	"github.com/docker/libnetwork/portmapper"
	"github.com/docker/libnetwork/resolvconf"
	"github.com/docker/libnetwork/resolvconf/dns"
	"github.com/docker/libnetwork/types"
)

// driver is a plugin's, of which only this method is asked.
type driver struct{ driverapi.Driver }

func (driver) IsBuiltIn() bool { return false }

// Types and functions that need more than a test has.
var (
	_ = []interface{}{libnetwork.New, ipvs.New, iptables.NewChain, portmapper.New, ns.NlHandle, hostdiscovery.NewHostDiscovery, netutils.ElectInterfaceAddresses}
	_ = []interface{}{driverproto.JoinResponse{}, ipamproto.RequestPoolResponse{}, discoverapi.NodeDiscoveryData{}, options.Generic{bridge.BridgeName: "br0"}}
	_ cluster.Provider
	_ config.Option
)

func run() error {
	registry, err := drvregistry.New(nil, nil, nil, nil, nil)
	if err != nil {
		return err
	}
	for name, add := range map[string]drvregistry.InitFunc{"remote": remote.Init, "overlay": ovmanager.Init} {
		if err := registry.AddDriver(name, add, nil); err != nil {
			return err
		}
	}
	if err := registry.RegisterDriver("mine", driver{}, driverapi.Capability{DataScope: datastore.LocalScope}); err != nil {
		return err
	}
	if err := builtinIpam.Init(registry, nil, nil); err != nil {
		return err
	}
	ipam, _ := registry.IPAM(ipamapi.DefaultIPAM)
	_, pool, _, err := ipam.RequestPool("GlobalDefault", "", "", nil, false)
	if err != nil {
		return err
	}
	overlay, _ := registry.Driver("overlay")
	numbers, err := overlay.NetworkAllocate("n", nil, []driverapi.IPAMData{{Pool: pool}}, nil)
	if err != nil {
		return err
	}
	ids, err := idm.New(nil, "ids", 1, 10)
	if err != nil {
		return err
	}
	id, err := ids.GetID(false)
	if err != nil {
		return err
	}
	port, err := portallocator.Get().RequestPort(net.IPv4(127, 0, 0, 1), "tcp", 8080)
	if err != nil {
		return err
	}
	file, err := resolvconf.FilterResolvDNS([]byte("nameserver 10.0.0.1\n"), false)
	if err != nil {
		return err
	}
	if _, err := (etchosts.Record{Hosts: "web", IP: "10.0.0.2"}).WriteTo(os.Stdout); err != nil {
		return err
	}
	fmt.Println(pool, numbers[netlabel.OverlayVxlanIDList], id, port, resolvconf.GetNameservers(file.Content, types.IP),
		dns.IsLocalhost("127.0.0.1"), len(ipamutils.GetLocalScopeDefaultNetworks()), bitseq.ErrNoBitAvailable)
	return nil
}

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
