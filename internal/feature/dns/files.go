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

// hostResolvConf is the path of the host's resolv.conf. A sandbox's resolv.conf is generated from this file, unless the
// sandbox specifies a different source file.
const hostResolvConf = defaultpath.ResolvConf

// fileMode is the mode of hosts and resolv.conf, which every user in the container must be able to read.
const fileMode fs.FileMode = 0o644

// largestFile is the maximum size of a hosts file or resolv.conf, in bytes. The limit is needed because a container can
// write to these files, and we read them whenever its networks change.
const largestFile = 1 << 20

// containerFiles is the state of a sandbox's hosts file and resolv.conf.
//
// A container can make access to these files slow. An operation therefore only marks the files as out of date while it
// holds its locks, and writes them after releasing the locks.
type containerFiles struct {
	// due is true while the sandbox's hosts file and resolv.conf need to be rewritten to match the records.
	due atomic.Bool
	// written points to the change that created the sandbox, if that change has already written the hosts file and
	// resolv.conf. It prevents a second write of those files when the change is committed.
	written atomic.Pointer[cnm.Change]

	mu sync.Mutex // guards what follows, and is held while the files are written
	// troubles holds the errors from the last write of the hosts file and resolv.conf. It is used to log a persistent
	// error only once.
	troubles []string
	// ipv6 is true once the sandbox's namespace is known to have IPv6. It is cached only for namespaces that we
	// created.
	ipv6 bool
}

// write generates the hosts file and resolv.conf from the records in v.
func (b *sandboxDNS) write(ctx context.Context, v *cnm.View, sb *cnm.Sandbox) error {
	if !sb.Namespace.Pinned() && sb.Namespace.Kind != cnm.Awaited && sb.HostsPath == "" && sb.ResolvConfPath == "" {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	ipv6 := b.hasIPv6(ctx, sb)
	return errors.Join(b.writeHosts(v, sb, ipv6), b.writeResolvConf(v, sb, ipv6, b.server.Load() != nil))
}

// writeDue rewrites the hosts file and resolv.conf if they are out of date, waiting for any concurrent write. A failure
// does not undo the change that outdated them; the next change tries again.
func (b *sandboxDNS) writeDue(ctx context.Context) {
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

// followRecord writes the sandbox's hosts file and resolv.conf from the current records. The caller holds b.mu.
func (b *sandboxDNS) followRecord(ctx context.Context) {
	v, served := b.f.Core.View(), b.serves()
	sb := v.Sandbox(b.id)
	if sb == nil || (sb.HostsPath == "" && sb.ResolvConfPath == "" && !served) {
		return
	}
	ipv6 := b.hasIPv6(ctx, sb)
	errs := []error{b.writeHosts(v, sb, ipv6)}
	if served || (b.server.Load() == nil && b.queriesDirectly(v)) {
		errs = append(errs, b.writeResolvConf(v, sb, ipv6, served))
	}
	b.report(sb, errs...)
	if b.gone.Load() { // the sandbox was deleted meanwhile, and the write may have re-created its files
		b.removeFiles()
	}
}

// report logs errors from writing a container's hosts file and resolv.conf. It skips the errors that were also passed
// to the previous call, so that a persistent error is logged only once. The caller holds b.mu.
func (b *sandboxDNS) report(sb *cnm.Sandbox, errs ...error) {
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

// hasIPv6 reports whether the sandbox's files should have IPv6 entries. The caller holds b.mu.
func (b *sandboxDNS) hasIPv6(ctx context.Context, sb *cnm.Sandbox) bool {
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

// hostsEntries returns a container's hosts file entries: its own names, the caller's extra hosts, and those added by
// other containers.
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

// gatewayAddresses returns the host's addresses in the networks that provide the sandbox's default routes.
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

// hostAddress returns the address at which a container in network n reaches the host. Usually that is the container's
// gateway. In a macvlan or ipvlan network, the gateway is another machine. The result is then the host's own address in
// the network, or the zero Addr if the host has none.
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

// ownNames returns a container's fully qualified and short host names.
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

// parentEntries returns the entries that other sandboxes add to this container's hosts file.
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

// updateParent rewrites the hosts file of the container with ID update.ContainerID, after another container has added
// an entry to that file.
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

// writeHosts updates the hosts file from the records. The caller holds b.mu.
func (b *sandboxDNS) writeHosts(v *cnm.View, sb *cnm.Sandbox, ipv6 bool) error {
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

// writeResolvConf writes the sandbox's resolv.conf. The served parameter is true if the sandbox has an embedded DNS
// server. The file then names that server, and the server's upstreams are set too. A file that the user has edited is
// left alone.
func (b *sandboxDNS) writeResolvConf(v *cnm.View, sb *cnm.Sandbox, ipv6, served bool) error {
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
	default: // add no public fallback server: a program that reads the file only once would leak names of networks joined later to that server
		file.DropLoopback()
		if !ipv6 {
			file.DropIPv6()
		}
	}
	// The DNS server's upstreams were set above. Queries therefore work even if the container's resolv.conf is not
	// written below.
	if sb.ResolvConfPath == "" {
		return nil
	}
	current, err := readIfThere(sb.ResolvConfPath)
	if err != nil || (len(current) > 0 && resolvconf.Modified(current)) {
		return err
	}
	content := file.Render(cmp.Or(source, "the sandbox's options"))
	if current != nil && slices.Equal(current, content) {
		return nil
	}
	return atomicfile.WriteResolved(sb.ResolvConfPath, content, fileMode)
}

// origin reads the resolv.conf on which the sandbox's own is based, and applies the sandbox's DNS settings to it. The
// result does not name the embedded DNS server yet. origin also returns the path of the file that it read.
func (b *sandboxDNS) origin(v *cnm.View, sb *cnm.Sandbox) (source string, file resolvconf.File, err error) {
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

// queriesDirectly reports whether the container sends DNS queries straight to external servers. That is the case if it
// is connected to a non-internal network, and none of its endpoints uses the embedded DNS server.
func (b *sandboxDNS) queriesDirectly(v *cnm.View) bool {
	external := false
	for _, ep := range v.Members(b.id) {
		if !ep.IPv4.IsValid() && !ep.IPv6.IsValid() {
			continue
		}
		if !ep.DisableResolution && !b.f.Silent {
			return false
		}
		n := v.Network(ep.NetworkID)
		external = external || (n != nil && !n.Internal)
	}
	return external
}

// resolvedUpstreams reads the servers that systemd-resolved forwards to.
func resolvedUpstreams() []netip.Addr {
	content, _ := readIfThere(resolvconf.ResolvedPath) // an unreadable file names no servers
	return resolvconf.Parse(content).Servers
}

// resolverNdots is the default ndots option (resolv.conf(5)). With 0, libc looks up a name unchanged before it appends
// any search domain. This suits container names, which have no dots.
const resolverNdots = 0

// givenNameServers returns the DNS servers configured on the sandbox, or else on its endpoints, or else on their
// networks.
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

// readIfThere reads a file. It returns nil without an error if the path is empty or the file does not exist.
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

// readOrigin reads the file that the caller specified as the basis for a container's resolv.conf. It returns an error if
// the file does not exist.
func readOrigin(path string) ([]byte, error) {
	content, err := atomicfile.ReadLinked(path, largestFile)
	return content, originError(err)
}

func originError(err error) error { return cnm.Wrap("read the origin file", err) }

// removeFiles deletes the sandbox's hosts and resolv.conf files from the engine's own directory. It leaves files at
// caller-specified paths alone. removeFiles does not take b.mu, so it can race with a write. To handle that race,
// followRecord checks after each write whether the sandbox has been deleted.
func (b *sandboxDNS) removeFiles() {
	if err := os.RemoveAll(filepath.Join(b.f.Files, b.id)); err != nil {
		b.f.Log.Error("remove files", "sandbox", b.id, "error", err)
	}
}

// Sweep removes the directories of hosts and resolv.conf files that belong to no sandbox. The callback reports whether a
// sandbox ID exists.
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

// Hold blocks all writes to a sandbox's hosts and resolv.conf files until the returned function is called. It simulates
// a container that makes access to those files hang.
func (f *Feature) Hold(sandboxID string) (release func()) {
	b := f.box(sandboxID)
	b.mu.Lock()
	return b.mu.Unlock
}
