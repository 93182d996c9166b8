// Command ovrouter tests an overlay network between hosts that run no daemon.
//
//	ovrouter INTERFACE NEIGHBOR PROVIDER URL
//
// It joins the overlay "testnetwork", which it creates in the shared store if necessary, and prints its address and the
// path of the namespace that has it. That address answers pings until the program is interrupted.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	_ "github.com/docker/libnetwork/encryption"
	"github.com/docker/libnetwork/internal/engine"
	_ "github.com/docker/libnetwork/stores/consul"
	_ "github.com/docker/libnetwork/stores/etcd"
	_ "github.com/docker/libnetwork/stores/zookeeper"
)

const usage = `usage: ovrouter INTERFACE NEIGHBOR PROVIDER URL

  INTERFACE  the interface or address at which other hosts reach this one; "" selects it automatically
  NEIGHBOR   another host's address, used for that selection; may be ""
  PROVIDER   the store that all hosts share: etcd, consul or zk
  URL        its servers, as HOST:PORT,HOST:PORT/PREFIX`

const (
	networkName = "testnetwork"
	// storeTime is the timeout for the cluster store, both when joining the network and when leaving it.
	storeTime = time.Minute
)

func main() {
	flag.Usage = func() { fmt.Fprintln(os.Stderr, usage) }
	flag.Parse()
	if flag.NArg() != 4 {
		flag.Usage()
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	config, err := configure(flag.Arg(0), flag.Arg(1), flag.Arg(2), flag.Arg(3))
	if err == nil {
		err = run(ctx, config, os.Stdout)
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "ovrouter:", err)
		os.Exit(1)
	}
}

func configure(link, neighbor, provider, url string) (config engine.Config, err error) {
	config.DataDir, config.ExecRoot = filepath.Join(engine.DefaultDataDir, "ovrouter"), filepath.Join(engine.DefaultExecRoot, "ovrouter")
	if link != "" {
		if config.Address, err = addressOf(link); err != nil {
			return config, fmt.Errorf("interface %q: %w", link, err)
		}
	}
	if neighbor != "" {
		toward, err := netip.ParseAddr(neighbor)
		if err != nil {
			return config, fmt.Errorf("neighbor %q: want an IP address", neighbor)
		}
		config.Toward = func() netip.Addr { return toward }
	}
	config.Shared, err = engine.OpenStore(provider, url, engine.StoreOptions{})
	return config, err
}

// addressOf parses an address, or returns the first global address of an interface.
func addressOf(link string) (netip.Addr, error) {
	if address, err := netip.ParseAddr(link); err == nil {
		return address, nil
	}
	found, err := net.InterfaceByName(link)
	if err != nil {
		return netip.Addr{}, err
	}
	addresses, err := found.Addrs()
	if err != nil {
		return netip.Addr{}, err
	}
	for _, address := range addresses {
		if prefix, err := netip.ParsePrefix(address.String()); err == nil && prefix.Addr().IsGlobalUnicast() {
			return prefix.Addr(), nil
		}
	}
	return netip.Addr{}, errors.New("has no address that other hosts can reach")
}

// run attaches a container to the test network, prints its address and namespace, and keeps it attached until ctx is
// done.
func run(ctx context.Context, config engine.Config, out io.Writer) error {
	e, err := engine.Open(ctx, config)
	if err != nil {
		return err
	}
	defer e.Close()
	waiting, cancel := context.WithTimeout(ctx, storeTime)
	defer cancel()
	if err := e.Cluster().Matched(waiting); err != nil {
		return err
	}
	// Make the network internal, so that it needs no gateway bridge, NAT or IP forwarding on the host.
	n, err := e.EnsureNetwork(ctx, networkName, engine.WithDriver("overlay"), engine.WithInternal(), engine.WithOption("encrypted", "false"))
	if err != nil {
		return err
	}
	c, err := e.AddContainer(ctx, "ovrouter-"+engine.ShortID(e.ID()), engine.WithNetwork(n), engine.Replace())
	if err != nil {
		return err
	}
	if _, err = fmt.Fprintln(out, c.Addresses()[0], c.Namespace()); err == nil {
		<-ctx.Done()
	}
	ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), storeTime)
	defer cancel()
	return errors.Join(err, c.Delete(ctx))
}
