package dns

import (
	"context"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/dns/resolvconf"
	"github.com/docker/libnetwork/internal/util/filewatch"
)

// HostNames is the host's resolv.conf. What cannot be read is an empty one, as libc has it.
func HostNames() resolvconf.File {
	content, err := readIfThere(hostResolvConf)
	if err != nil {
		return resolvconf.File{}
	}
	return resolvconf.Parse(content)
}

// FollowHost makes running containers follow the host's resolv.conf, which was the known one when
// they were served, until ctx is done.
func (f *Feature) FollowHost(ctx context.Context, known resolvconf.File) {
	changes, done := make(chan struct{}, 1), make(chan struct{})
	go func() {
		defer close(done)
		filewatch.Watch(ctx, hostResolvConf, func() {
			select {
			case changes <- struct{}{}:
			default: // once is enough
			}
		})
	}()
	defer func() { <-done }()
	for {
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

// concerns reports whether the sandbox has something of what differs between two states of the
// host's resolv.conf.
func concerns(v *cnm.View, sb *cnm.Sandbox, old, fresh *resolvconf.File) bool {
	if sb.OriginResolvConfPath != "" && sb.OriginResolvConfPath != hostResolvConf {
		return false
	}
	return !slices.Equal(old.Options, fresh.Options) ||
		!slices.Equal(old.Search, fresh.Search) && len(sb.DNSSearch) == 0 ||
		!slices.Equal(old.Servers, fresh.Servers) && len(givenNameServers(v, sb)) == 0
}

// readHost reads the host's resolv.conf for the sandbox again.
func (b *box) readHost(ctx context.Context) {
	b.mu.Lock()
	defer b.mu.Unlock()
	v := b.f.Core.View()
	if sb := v.Sandbox(b.id); sb != nil && !b.gone.Load() && !b.provisional.Load() {
		b.report(sb, b.writeResolvConf(v, sb, b.hasIPv6(ctx, sb), b.serves()))
	}
}
