package dns

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/dns/etchosts"
	"github.com/docker/libnetwork/internal/dns/resolvconf"
	"github.com/docker/libnetwork/internal/util/atomicfile"
	"github.com/docker/libnetwork/internal/util/defaultpath"
)

// The host's own file, which a sandbox's starts from unless it names another.
const hostResolvConf = defaultpath.ResolvConf

// fileMode is that of both files: programs of any user in the container read them.
const fileMode fs.FileMode = 0o644

// largestFile is how large a hosts file or a resolv.conf may be, in bytes. The container writes to
// them, and each change of its networks reads them.
const largestFile = 1 << 20

// containerFiles is the state of a sandbox's hosts file and resolv.conf.
//
// What the container does to them can make the work on them take long. So changes only say that
// the files are due, and write them when the locks are released.
type containerFiles struct {
	// due says that the files do not say yet what the records do.
	due atomic.Bool
	// written is the change that made the sandbox, if it has written all that there is to write.
	written atomic.Pointer[cnm.Change]

	mu sync.Mutex // guards what follows, and is held while the files are written
	// troubles are the last errors: one that stays is logged once.
	troubles []string
	// ipv6 says that the sandbox's own namespace was seen to have IPv6.
	ipv6 bool
}

// write makes the hosts file and resolv.conf as the records of the view say.
func (b *box) write(ctx context.Context, v *cnm.View, sb *cnm.Sandbox) error {
	if !sb.Namespace.Pinned() && sb.Namespace.Kind != cnm.Awaited && sb.HostsPath == "" && sb.ResolvConfPath == "" {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	ipv6 := b.hasIPv6(ctx, sb)
	return errors.Join(b.writeHosts(v, sb, ipv6), b.writeResolvConf(v, sb, ipv6, b.server.Load() != nil))
}

// writeDue writes the files if they are due, and waits for another goroutine that does. The change
// that they follow stands whether or not they can be written; the next one tries again.
func (b *box) writeDue(ctx context.Context) {
	if b.gone.Load() {
		return
	}
	b.mu.Lock()
	due := b.due.Swap(false)
	if due {
		b.followRecord(ctx)
	}
	b.mu.Unlock()
	if sb := b.f.Core.View().Sandbox(b.id); due && sb != nil {
		for _, update := range sb.ParentUpdates {
			b.f.updateParent(ctx, update)
		}
	}
}

// followRecord writes the files as the records say now. The caller holds the lock of the files.
func (b *box) followRecord(ctx context.Context) {
	v, served := b.f.Core.View(), b.serves()
	sb := v.Sandbox(b.id)
	if sb == nil || sb.HostsPath == "" && sb.ResolvConfPath == "" && !served {
		return
	}
	ipv6 := b.hasIPv6(ctx, sb)
	errs := []error{b.writeHosts(v, sb, ipv6)}
	if served || b.server.Load() == nil && b.queriesDirectly(v) {
		errs = append(errs, b.writeResolvConf(v, sb, ipv6, served))
	}
	b.report(sb, errs...)
	if b.gone.Load() { // meanwhile, and what was removed then may be back
		b.removeFiles()
	}
}

// report logs errors, but for those that there were the last time too. The caller holds the lock
// of the files.
func (b *box) report(sb *cnm.Sandbox, errs ...error) {
	var troubles []string
	for _, err := range errs {
		if err == nil {
			continue
		}
		if !slices.Contains(b.troubles, err.Error()) {
			b.f.Log.Error("update a file of a container", "container", sb.ContainerID, "error", err)
		}
		troubles = append(troubles, err.Error())
	}
	b.troubles = troubles
}

// hasIPv6 reports whether IPv6 lines make sense in the files; the caller holds their lock.
func (b *box) hasIPv6(ctx context.Context, sb *cnm.Sandbox) bool {
	if !sb.Namespace.Entered() && sb.Namespace.Kind != cnm.HostNamespace {
		return false
	}
	if !b.ipv6 {
		has, err := b.f.Host.Container().HasIPv6(ctx, sb.Namespace.Path)
		b.ipv6 = err == nil && has && sb.Namespace.Kind == cnm.Own
		return err == nil && has
	}
	return true
}

// hostsEntries are the container's own names with its addresses, what the caller added, and what
// other containers added.
func (f *Feature) hostsEntries(v *cnm.View, sb *cnm.Sandbox) []etchosts.Entry {
	var entries []etchosts.Entry
	if names := ownNames(sb); len(names) > 0 {
		for _, address := range core.OwnAddresses(v, sb.ID) {
			entries = append(entries, etchosts.Entry{IP: address, Names: names})
		}
	}
	for _, extra := range sb.ExtraHosts {
		if extra.IP == cnm.HostGateway {
			for _, address := range f.gatewayAddresses(v, sb) {
				entries = append(entries, etchosts.Entry{IP: address, Names: []string{extra.Name}})
			}
			continue
		}
		if address, err := netip.ParseAddr(extra.IP); err == nil {
			entries = append(entries, etchosts.Entry{IP: address, Names: []string{extra.Name}})
		}
	}
	return append(entries, f.parentEntries(v, sb.ContainerID)...)
}

// gatewayAddresses are the host's in the networks that give the default routes.
func (f *Feature) gatewayAddresses(v *cnm.View, sb *cnm.Sandbox) []netip.Addr {
	var out []netip.Addr
	ranked := core.Ranked(v, v.Members(sb.ID))
	for _, gateway := range []func(*cnm.Endpoint) netip.Addr{core.Gateway4, core.Gateway6} {
		ep := core.FirstWith(ranked, gateway)
		if ep == nil {
			continue
		}
		if address := f.hostAddress(v.Network(ep.NetworkID), gateway(ep)); address.IsValid() {
			out = append(out, address)
		}
	}
	return out
}

// hostAddress returns where an endpoint with that gateway reaches the host: on a parent's network
// the gateway is another machine.
func (f *Feature) hostAddress(n *cnm.Network, gateway netip.Addr) netip.Addr {
	if n == nil || !f.Attach.HasParent(n) {
		return core.NextHop(gateway)
	}
	for _, s := range slices.Concat(n.Subnets4, n.Subnets6) {
		if s.Host.IsValid() && s.Host.Addr().Is4() == gateway.Is4() {
			return s.Host.Addr()
		}
	}
	return netip.Addr{}
}

// ownNames are the full name and the short one.
func ownNames(sb *cnm.Sandbox) []string {
	switch {
	case sb.Hostname == "":
		return nil
	case sb.Domainname == "":
		return []string{sb.Hostname}
	default:
		return []string{sb.Hostname + "." + sb.Domainname, sb.Hostname}
	}
}

// parentEntries are the lines that other sandboxes want in this container's file.
func (f *Feature) parentEntries(v *cnm.View, containerID string) []etchosts.Entry {
	f.mu.Lock()
	var children []*cnm.Sandbox
	for id := range f.children { // usually there are none
		if sb := v.Sandbox(id); sb != nil {
			children = append(children, sb)
		}
	}
	f.mu.Unlock()
	slices.SortFunc(children, func(a, b *cnm.Sandbox) int { return strings.Compare(a.ID, b.ID) })
	var entries []etchosts.Entry
	for _, child := range children {
		for _, update := range child.ParentUpdates {
			if update.ContainerID != containerID {
				continue
			}
			own := core.OwnAddresses(v, child.ID)
			if given, err := netip.ParseAddr(update.IP); err == nil {
				own = []netip.Addr{given}
			}
			for _, address := range own {
				entries = append(entries, etchosts.Entry{IP: address, Names: []string{update.Name}})
			}
		}
	}
	return entries
}

// updateParent writes the hosts file of another container, in which this one has a line.
func (f *Feature) updateParent(ctx context.Context, update cnm.ParentUpdate) {
	for _, sb := range f.Core.View().Sandboxes() {
		if sb.ContainerID == update.ContainerID && sb.HostsPath != "" {
			parent := f.box(sb.ID)
			parent.mu.Lock()
			defer parent.mu.Unlock()
			parent.followRecord(ctx)
			return
		}
	}
}

// writeHosts has the hosts file follow the records; the caller holds the lock of the files.
func (b *box) writeHosts(v *cnm.View, sb *cnm.Sandbox, ipv6 bool) error {
	if sb.HostsPath == "" {
		return nil
	}
	entries := b.f.hostsEntries(v, sb)
	return atomicfile.Edit(sb.HostsPath, largestFile, fileMode, func(current []byte) ([]byte, error) {
		if len(current) > 0 {
			return etchosts.Update(current, entries)
		}
		var origin []byte
		if sb.OriginHostsPath != "" {
			var err error
			if origin, err = atomicfile.Read(sb.OriginHostsPath, largestFile); err != nil {
				return nil, originError(err)
			}
		}
		return etchosts.Build(origin, entries, ipv6)
	})
}

// writeResolvConf names the embedded DNS server, if there is one, and tells that which servers to
// ask. A file that the user has changed is left alone.
func (b *box) writeResolvConf(v *cnm.View, sb *cnm.Sandbox, ipv6, served bool) error {
	if sb.ResolvConfPath == "" && !served {
		return nil
	}
	source, file, err := b.origin(v, sb)
	if err != nil {
		return err
	}
	switch {
	case served:
		b.setNameServers(v, sb, file.Internal(resolverAddress(), resolverNdots, b.place(v)))
	case sb.Namespace.Kind == cnm.HostNamespace || len(givenNameServers(v, sb)) > 0:
	case b.queriesDirectly(v):
		file.Direct(b.place(v).IPv6, resolvedUpstreams)
	default: // no fallback: a program that reads the file once would send it the names of networks joined later
		file.DropLoopback()
		if !ipv6 {
			file.DropIPv6()
		}
	}
	// Whatever has become of the container's file, its questions go where they should.
	if sb.ResolvConfPath == "" {
		return nil
	}
	current, err := readIfThere(sb.ResolvConfPath)
	if err != nil || len(current) > 0 && resolvconf.Modified(current) {
		return err
	}
	content := file.Render(cmp.Or(source, "the sandbox's options"))
	if current != nil && slices.Equal(current, content) {
		return nil
	}
	return atomicfile.WriteResolved(sb.ResolvConfPath, content, fileMode)
}

// origin is what the sandbox's resolv.conf says without us, and the file that it starts from.
func (b *box) origin(v *cnm.View, sb *cnm.Sandbox) (source string, file resolvconf.File, err error) {
	source, read := hostResolvConf, readIfThere
	if sb.OriginResolvConfPath != "" {
		source, read = sb.OriginResolvConfPath, readOrigin
	}
	content, err := read(source)
	if err != nil {
		return source, file, err
	}
	file = resolvconf.Parse(content)
	err = file.Override(givenNameServers(v, sb), sb.DNSSearch, sb.DNSOptions)
	return source, file, err
}

// queriesDirectly reports whether the sandbox has an external network, and no endpoint that asks for the embedded
// DNS server.
func (b *box) queriesDirectly(v *cnm.View) bool {
	external := false
	for _, ep := range v.Members(b.id) {
		if !ep.IPv4.IsValid() && !ep.IPv6.IsValid() {
			continue
		}
		if !ep.DisableResolution && !b.f.Silent {
			return false
		}
		n := v.Network(ep.NetworkID)
		external = external || n != nil && !n.Internal
	}
	return external
}

// resolvedUpstreams reads the servers that systemd-resolved forwards to.
func resolvedUpstreams() []netip.Addr {
	content, _ := readIfThere(resolvconf.ResolvedPath) // an unreadable file names no servers
	return resolvconf.Parse(content).Servers
}

// resolverNdots is how many dots a name has at least that is tried as it is first, where no file
// says otherwise (resolv.conf(5)): names of containers have none.
const resolverNdots = 0

// givenNameServers are those of the sandbox, or else of its endpoints, or else of their networks.
func givenNameServers(v *cnm.View, sb *cnm.Sandbox) []netip.Addr {
	given := sb.DNS
	ranked := core.Listed(v, sb.ID)
	if len(given) == 0 {
		for _, ep := range ranked {
			given = append(given, ep.DNS...)
		}
	}
	if len(given) == 0 {
		for _, ep := range ranked {
			if n := v.Network(ep.NetworkID); n != nil {
				given = append(given, n.DNS...)
			}
		}
	}
	var servers []netip.Addr
	for _, text := range given {
		if server, err := netip.ParseAddr(text); err == nil && !slices.Contains(servers, server) {
			servers = append(servers, server)
		}
	}
	return servers
}

// readIfThere gives nil for a file that is not there, or for no path.
func readIfThere(path string) ([]byte, error) {
	if path == "" {
		return nil, nil
	}
	content, err := atomicfile.ReadLinked(path, largestFile)
	if errors.Is(err, cnm.NotFound) {
		return nil, nil
	}
	return content, err
}

// readOrigin reads a file that the caller named, which must be there.
func readOrigin(path string) ([]byte, error) {
	content, err := atomicfile.ReadLinked(path, largestFile)
	return content, originError(err)
}

func originError(err error) error { return cnm.Wrap("read the origin file", err) }

// removeFiles removes the files that are in a place of ours. Others are the caller's. It does not
// wait for the lock of the files: followRecord looks behind it.
func (b *box) removeFiles() {
	if err := os.RemoveAll(filepath.Join(b.f.Files, b.id)); err != nil {
		b.f.Log.Error("remove files", "sandbox", b.id, "error", err)
	}
}

// Sweep removes the folders of sandboxes without a record.
func (f *Feature) Sweep(known func(sandboxID string) bool, r *core.Repair) error {
	entries, err := os.ReadDir(f.Files)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	errs := []error{err}
	for _, entry := range entries {
		folder := filepath.Join(f.Files, entry.Name())
		if !known(entry.Name()) && r.Note("files without a record", "remove "+folder) {
			errs = append(errs, os.RemoveAll(folder))
		}
	}
	return errors.Join(errs...)
}

// Hold has the work on a sandbox's files take until release, as a container may.
func (f *Feature) Hold(sandboxID string) (release func()) {
	b := f.box(sandboxID)
	b.mu.Lock()
	return b.mu.Unlock
}
