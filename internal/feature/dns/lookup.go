package dns

import (
	"context"
	"net"
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/dns/etchosts"
	"github.com/docker/libnetwork/internal/dns/stub"
)

// Lookup resolves a name as a process in the sandbox would. It reads the sandbox's hosts file and resolv.conf, and sends
// its queries from the sandbox's namespace, so the sandbox's policies apply to them.
func (f *Feature) Lookup(ctx context.Context, sb *cnm.Sandbox, name string, families stub.Families) ([]netip.Addr, error) {
	hosts, err := f.readHosts(sb)
	if err != nil {
		return nil, err
	}
	resolvConf, err := f.readResolvConf(sb)
	if err != nil {
		return nil, err
	}

	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		return f.Host.Container().Dial(ctx, sb.Namespace.Path, network, address)
	}
	return stub.Resolver{Hosts: hosts, ResolvConf: resolvConf, Dial: dial}.Lookup(ctx, name, families)
}

// readHosts returns the sandbox's hosts file. If the sandbox has none, it returns what the file would hold.
func (f *Feature) readHosts(sb *cnm.Sandbox) ([]byte, error) {
	if sb.HostsPath != "" {
		return readIfThere(sb.HostsPath)
	}
	return etchosts.Build(nil, f.hostsEntries(f.Core.View(), sb), true)
}

// readResolvConf returns the sandbox's resolv.conf. If the sandbox has none, it returns what the file would hold.
func (f *Feature) readResolvConf(sb *cnm.Sandbox) ([]byte, error) {
	if sb.ResolvConfPath != "" {
		return readIfThere(sb.ResolvConfPath)
	}

	b := f.known(sb.ID)
	if b == nil { // the sandbox has been deleted
		return nil, nil
	}

	v := f.Core.View()
	source, file, err := b.origin(v, sb)
	if b.serves() {
		file.Internal(resolverAddress(), resolverNdots, b.place(v))
	}
	return file.Render(source), err
}
