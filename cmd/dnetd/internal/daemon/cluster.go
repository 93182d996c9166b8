package daemon

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/cmd/dnetd/internal/backend"
	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster/authority"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/members"
	"github.com/docker/libnetwork/internal/cluster/paths"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/shellcmd"
)

// How long the store of a new cluster may take until it answers, how long a host that leaves waits for it, and one that joins
// for the networks; and when to try again to listen for hosts that join.
const (
	storeStart   = time.Minute
	storeFree    = 15 * time.Second
	networksTime = 15 * time.Second
	openTime     = 3 * time.Second
)

// part is this host's in a cluster whose store the daemons run themselves. It implements httpserver.Membership.
type part struct {
	daemon *daemon
	folder membership.Folder
	// changing is held by the request that changes the membership. Nobody waits for it, since that request waits for
	// all others.
	changing sync.Mutex
	// joining is set, with changing held, while a host that has just joined begins its part.
	joining bool
	// stores are where the store answers at the moment, as host:port.
	stores atomic.Pointer[[]string]
	// held is why this host keeps away from the cluster, as it may be a clone; nil if it takes part.
	held atomic.Pointer[error]

	mu sync.Mutex // guards what follows
	// host is nil outside of a cluster, door on a host that lets nobody in, and store on one without a member.
	host   *membership.Host
	door   *membership.Door
	store  *storeProcess
	access membership.Access
	finder *paths.Finder
	// successor is where a copy has taken the place of this host, if that is why it is held.
	successor netip.Addr
	// stop ends what else runs for the cluster.
	stop []func()
}

// configured is the store that the settings name, if they do: then the daemon runs none.
func (p *part) configured() string {
	client := p.daemon.config.Scopes.Global.Client
	if client.Provider == "" {
		return ""
	}
	return client.Provider + "://" + client.Address
}

// resume goes on with the membership that an earlier daemon had.
func (p *part) resume() error {
	if err := p.folder.Tidy(); err != nil {
		p.daemon.log.Warn("cannot remove the leftovers of an earlier cluster membership", "error", err)
	}
	host, err := p.folder.Load()
	if errors.Is(err, cnm.NotFound) {
		return nil
	}
	if err == nil && p.configured() != "" {
		p.daemon.log.Warn("this host is in a cluster, but uses the configured store; remove one of the two",
			"store", p.configured(), "folder", string(p.folder))
		return nil
	}
	if err != nil {
		return err
	}
	if displaced, successor := p.displaced(host); displaced {
		p.hold(host, successor)
		return nil
	}
	_, err = p.begin()
	return err
}

// end ends what runs for the cluster.
func (p *part) end() {
	p.mu.Lock()
	stop := p.stop
	p.stop = nil
	p.mu.Unlock()
	for _, end := range stop {
		end() // it may want the lock
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.store != nil {
		p.store.stop()
	}
	p.host, p.door, p.store = nil, nil, nil
	p.held.Store(nil)
}

// shared is how the engine reaches the store; nil outside of a cluster.
func (p *part) shared() *backend.Cluster {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.host == nil {
		return nil
	}
	out := &backend.Cluster{Stores: func() []string { return *p.stores.Load() }, Access: p.access, Toward: p.toward, ID: p.host.ID}
	if p.held.Load() != nil {
		// The engine starts no tunnel from its last view at another address than it was saved at, so it must not get that one.
		out.Held, out.Address = p.whyHeld, p.successor
		return out
	}
	if out.Site, out.BehindNAT = p.finder, p.host.Local.IsValid(); p.host.Named && !out.BehindNAT {
		out.Address = p.host.Address
	}
	return out
}

// toward returns an etcd member, by the route to which this host finds out its own address.
func (p *part) toward() netip.Addr {
	host, _ := p.state()
	if host == nil {
		return netip.Addr{}
	}
	if host.NAT || host.Detour {
		return host.Door.Addr()
	}
	for _, at := range host.Stores {
		if at.Addr() != host.Address {
			return at.Addr()
		}
	}
	for _, former := range host.Peers { // a recovered cluster has no other member
		if former != host.Address {
			return former
		}
	}
	return host.LinkAddress() // the only member keeps its address
}

// openStore opens the store of the cluster that this host is in.
func (p *part) openStore() (cnm.Store, error) {
	shared := p.shared()
	if shared == nil {
		return nil, errOutside
	}
	return shared.OpenStore()
}

// know sets what this host is in the cluster. The caller holds the lock.
func (p *part) know(host *membership.Host) {
	p.host = host
	var stores []string
	for _, at := range host.Stores {
		stores = append(stores, at.String())
	}
	p.stores.Store(&stores)
}

func (p *part) state() (*membership.Host, *membership.Door) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.host, p.door
}

// errChanging is for a second command.
var errChanging = cnm.E("", cnm.Conflict, errors.New("another command is changing this host's membership; try again when it has finished"))

// enter begins a change that makes this host part of a cluster.
func (p *part) enter() error {
	if store := p.configured(); store != "" {
		return cnm.E("", cnm.Forbidden, fmt.Errorf("this host shares the store %s, which the daemon's configuration or --cluster-store names; remove it there, and restart the daemon", store))
	}
	if host, _ := p.state(); host != nil {
		return cnm.E("", cnm.Exists, errors.New("this host is in a cluster already; to leave it, run: dnet cluster leave"))
	}
	return nil
}

// Create implements httpserver.Membership.
func (p *part) Create(ctx context.Context, asked httpapi.ClusterCreate) (out httpapi.ClusterInvitation, err error) {
	const op = "create a cluster"
	if !p.changing.TryLock() {
		return out, cnm.Wrap(op, errChanging)
	}
	defer p.changing.Unlock()
	if host, _ := p.state(); host != nil && asked.Backup != "" {
		if err := p.restoreHere(ctx, host, asked); err != nil {
			return out, cnm.Wrap("restore the cluster", err)
		}
		p.awaitNetworks(ctx)
		return p.Invite(ctx, 0, false)
	}
	if err := p.enter(); err != nil {
		return out, cnm.Wrap(op, err)
	}
	address, err := p.address(ctx, asked.Address, asked.AddressName)
	if err != nil {
		return out, cnm.Wrap(op, err)
	}
	own := p.daemon.engine().Inside().Address(ctx)
	host := membership.Host{Address: cmp.Or(address, own), Named: address.IsValid()}
	if !membership.IsLocal(host.Address) {
		host.Local = own
	}
	if host.Translated() && membership.IsOnLink(host.Address) {
		return out, cnm.E(op, cnm.Invalid, fmt.Errorf("address %s belongs to another machine on this host's subnet; the address must be this host's, or its public one", host.Address))
	}
	if !host.Address.IsValid() {
		return out, cnm.E(op, cnm.Invalid, errors.New("this host has no default route to detect its address from; set the address that other hosts reach it at with --address"))
	}
	if _, err := findStore(); err != nil {
		return out, cnm.Wrap(op, err)
	}
	if err := cmp.Or(membership.CheckAddress(host.Address), free(host.ListenAddress())); err != nil {
		return out, cnm.Wrap(op, err)
	}
	var backup *membership.Backup
	if asked.Backup != "" {
		if backup, err = membership.ReadBackup(asked.Backup); err != nil {
			return out, cnm.Wrap(op, err)
		}
	}
	if err := p.found(ctx, host, backup); err != nil {
		return out, cnm.Wrap(op, err)
	}
	p.daemon.log.Info("created a cluster", "address", host.Address)
	if err := p.daemon.replace(ctx, func(context.Context) error { return nil }); err != nil {
		return out, cnm.Wrap(op, err)
	}
	if backup != nil {
		p.awaitNetworks(ctx)
	}
	out, err = p.Invite(ctx, 0, false)
	if host.Translated() {
		out.Warning = fmt.Sprintf("%s is on no interface of this host; other hosts can join only if NAT forwards it here", host.Address)
	}
	return out, err
}

// found makes this host the first of a cluster, with what a backup has if there is one; or leaves nothing behind.
func (p *part) found(ctx context.Context, host membership.Host, backup *membership.Backup) error {
	address := host.Address
	a, err := authority.New()
	if backup != nil {
		a, err = authority.Load(backup.Authority, backup.AuthorityKey)
	}
	if err != nil {
		return err
	}
	id := p.daemon.engine().ID()
	request, key, err := authority.Request()
	if err != nil {
		return err
	}
	papers := membership.Papers{Key: key}
	if papers.Certificate, err = a.Issue(request, authority.Host{ID: id, Address: address}); err != nil {
		return err
	}
	if papers.Authority, papers.AuthorityKey, err = a.PEM(); err != nil {
		return err
	}
	err = p.folder.Create(membership.Host{
		ID: id, Name: hostName(), Address: address, Named: host.Named, Local: host.Local, Door: netip.AddrPortFrom(address, membership.DoorPort),
		Stores: []netip.AddrPort{netip.AddrPortFrom(address, membership.StorePort)}, Member: true, StoreToken: rand.Text(),
	}, papers)
	if err != nil {
		return err
	}
	store, err := p.begin()
	if err == nil {
		err = store.await(ctx)
	}
	if err == nil {
		err = p.fill(ctx, backup)
	}
	if err != nil {
		p.end()
		return errors.Join(err, p.folder.Remove())
	}
	return nil
}

// Join implements httpserver.Membership.
func (p *part) Join(ctx context.Context, asked httpapi.ClusterJoin) (out httpapi.ClusterJoined, err error) {
	const op = "join a cluster"
	if !p.changing.TryLock() {
		return out, cnm.Wrap(op, errChanging)
	}
	defer p.changing.Unlock()
	if err := p.enter(); err != nil {
		return out, cnm.Wrap(op, err)
	}
	token, err := authority.ParseToken(asked.Token)
	if err != nil {
		return out, cnm.Wrap(op, err)
	}
	address, err := p.address(ctx, asked.Address, asked.AddressName)
	if err != nil {
		return out, cnm.Wrap(op, err)
	}
	in, err := membership.Join(ctx, membership.Asking{At: asked.Host, Token: token, ID: p.daemon.engine().ID(), Name: hostName(), Address: address})
	if err != nil {
		return out, err
	}
	if err := p.folder.Create(in.Host, in.Papers); err != nil {
		return out, cnm.Wrap(op, err)
	}
	p.joining = true
	_, err = p.begin()
	if p.joining = false; err != nil {
		return out, cnm.Wrap(op, errors.Join(err, p.folder.Remove()))
	}
	p.daemon.log.Info("joined a cluster", "by", in.By, "address", in.Host.Address)
	if out = (httpapi.ClusterJoined{Name: in.By, Address: in.Host.Address}); in.Host.NAT {
		out.Address, out.NAT = in.Host.Local, true
	}
	if err := p.daemon.replace(ctx, func(context.Context) error { return nil }); err != nil {
		return out, cnm.Wrap(op, err)
	}
	ctx, cancel := context.WithTimeout(ctx, networksTime)
	defer cancel()
	if !p.awaitNetworks(ctx) {
		out.Warning = fmt.Sprintf("etcd does not answer this host yet; open TCP port %d on its members", membership.StorePort)
		return out, nil
	}
	out.Warning = strings.TrimSuffix(strings.Join(append(p.collisions(), p.testPath(ctx)), "; "), "; ")
	return out, nil
}

// awaitNetworks reports whether this host has got the cluster's networks in time. The next command may use one.
func (p *part) awaitNetworks(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, networksTime)
	defer cancel()
	err := p.daemon.engine().Cluster().Matched(ctx)
	if err != nil {
		p.daemon.log.Warn("the cluster networks have not reached this host yet; they will appear automatically", "error", err)
	}
	return err == nil
}

// Leave implements httpserver.Membership.
func (p *part) Leave(ctx context.Context, force bool) (out httpapi.ClusterLeft, err error) {
	const op = "leave the cluster"
	if !p.changing.TryLock() {
		return out, cnm.Wrap(op, errChanging)
	}
	defer p.changing.Unlock()
	host, _ := p.state()
	if host == nil {
		return out, cnm.Wrap(op, errOutside)
	}
	if out.Ended, err = p.retire(ctx, host, force); err != nil && !force {
		return out, cnm.Wrap(op, fmt.Errorf("%w; use --force to leave anyway", err))
	}
	if err := p.daemon.engine().Cluster().Leave(ctx); err != nil {
		return out, cnm.Wrap(op, err)
	}
	err = p.daemon.replace(ctx, func(ctx context.Context) error {
		if !out.Ended {
			out.Warning = p.forget(ctx, host)
		}
		p.end()
		return errors.Join(p.relayDirectory().Stop(), p.folder.Remove())
	})
	p.daemon.log.Info("left the cluster", "ended", out.Ended)
	return out, cnm.Wrap(op, err)
}

// retire leaves the store to other hosts, if this one keeps it. If there is no other, it returns that the cluster ends. Without
// force, it changes nothing if this host is still needed.
func (p *part) retire(ctx context.Context, host *membership.Host, force bool) (last bool, err error) {
	e := p.daemon.engine().Cluster()
	if !force {
		if err := e.MayLeave(); err != nil {
			return false, err
		}
	}
	if p.held.Load() != nil { // the member in the list may be the original's
		return false, p.whyHeld()
	}
	if !host.Member {
		return false, nil
	}
	client, err := members.Open(host, p.access)
	if err != nil {
		return false, err
	}
	defer client.Close()
	if last, err = client.Alone(ctx, host.Address); err != nil {
		return len(host.Stores) < 2, err
	}
	if !last {
		ctx, cancel := context.WithTimeout(ctx, storeFree)
		defer cancel()
		return false, client.Retire(ctx, host.Address)
	}
	hosts, err := e.Hosts(ctx)
	if len(hosts) > 1 {
		err = cnm.E("", cnm.Forbidden, fmt.Errorf("the cluster store runs on this host, and %d others use it: leaving would destroy the cluster; have them leave first", len(hosts)-1))
	}
	return true, err
}

// forget frees what this host has in the store, and returns what to do if that cannot be.
func (p *part) forget(ctx context.Context, host *membership.Host) (warning string) {
	if p.held.Load() != nil {
		return "this host may be a clone, so nothing was removed from the cluster; if it is the original, run on another host: " + shellcmd.Line("dnet cluster rm", engine.ShortID(host.ID))
	}
	ctx, cancel := context.WithTimeout(ctx, storeFree)
	defer cancel()
	shared := p.shared()
	if stores := others(host); len(stores) > 0 {
		shared.Stores = func() []string { return stores }
	}
	store, err := shared.OpenStore()
	if err == nil {
		err = errors.Join(engine.ForgetHost(ctx, store, host.ID), store.Close())
	}
	if err == nil || errors.Is(err, cnm.Forbidden) { // a host that was removed has nothing there
		return ""
	}
	p.daemon.log.Warn("cannot remove this host's records from the cluster store", "error", err)
	return "the cluster store does not answer, and keeps this host's names and addresses; to free them, run on another host: " +
		shellcmd.Line("dnet cluster rm", engine.ShortID(host.ID))
}

// others are the stores on other hosts: this host's member may have been removed.
func others(host *membership.Host) (out []string) {
	for _, at := range host.Stores {
		if at.Addr() != host.Address {
			out = append(out, at.String())
		}
	}
	return out
}
