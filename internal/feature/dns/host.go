package dns

import (
	"context"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/dns/resolvconf"
	"github.com/docker/libnetwork/internal/util/filewatch"
)

// HostNames parses the host's resolv.conf. Like libc, it treats an unreadable file as empty.
func HostNames() resolvconf.File {
	content, err := readIfThere(hostResolvConf)
	if err != nil {
		return resolvconf.File{}
	}
	return resolvconf.Parse(content)
}

// FollowHost watches the host's resolv.conf and updates running containers when it changes, until ctx is done. The known
// parameter is the version of the host's file from which the containers were last configured.
func (f *Feature) FollowHost(ctx context.Context, known resolvconf.File) {
	changes, done := make(chan struct{}, 1), make(chan struct{})
	go func() {
		defer close(done)
		filewatch.Watch(ctx, hostResolvConf, func() {
			select {
			case changes <- struct{}{}:
			default: // an update is already pending
			}
		})
	}()
	defer func() { <-done }()
	for {
		f.hostServers.Store(new(known.Servers))
		select {
		case <-ctx.Done():
			return
		case <-changes:
		}
		fresh, v := HostNames(), f.Core.View()
		for _, sb := range v.Sandboxes() {
			if concerns(v, sb, &known, &fresh) {
				f.box(sb.ID).readHost(ctx)
			}
		}
		known = fresh
	}
}

// concerns reports whether the sandbox is affected by a change of the host's resolv.conf. The "old" and "fresh"
// parameters are the file's contents before and after the change.
func concerns(v *cnm.View, sb *cnm.Sandbox, old, fresh *resolvconf.File) bool {
	if sb.OriginResolvConfPath != "" && sb.OriginResolvConfPath != hostResolvConf {
		return false
	}
	newSearch := !slices.Equal(old.Search, fresh.Search) && len(sb.DNSSearch) == 0
	newServers := !slices.Equal(old.Servers, fresh.Servers) && len(givenNameServers(v, sb)) == 0
	return !slices.Equal(old.Options, fresh.Options) || newSearch || newServers
}

// readHost regenerates the sandbox's resolv.conf and upstreams from the host's resolv.conf.
func (b *sandboxDNS) readHost(ctx context.Context) {
	b.mu.Lock()
	defer b.mu.Unlock()
	v := b.f.Core.View()
	if sb := v.Sandbox(b.id); sb != nil && !b.gone.Load() && !b.provisional.Load() {
		b.report(sb, b.writeResolvConf(v, sb, b.hasIPv6(ctx, sb), b.serves()))
	}
}
