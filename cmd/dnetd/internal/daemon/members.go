package daemon

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cluster/authority"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/members"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/intervals"
)

// silentTime is how long a host may be silent that is to keep the store.
const silentTime = 100 * time.Second

// dueTime is how often the certificate of this host is looked at.
const dueTime = time.Hour

// manyFailures in a row are worth a message: hosts learn of changes one after the other.
const manyFailures = 4

// upkeep is what a host of a cluster does all the time.
type upkeep struct {
	*part
	client *members.Client
	// stopListening closes the port that listen has opened.
	stopListening func()
	// heard has the last sign of each host, by its id.
	heard map[string]sign
	// looked is when the certificate was looked at.
	looked time.Time
	// address is the one that the client's connections leave by.
	address netip.Addr
	// lost is an address that this host has, and cannot have in the cluster; it was logged.
	lost netip.Addr
	// wait is how long to wait until the next look.
	wait time.Duration
	// store is the number of the store that the engine uses; 0 until it is known.
	store uint64
}

// run has this host keep the cluster's store if the list of members says so, and changes that list if its own member
// leads. A host that keeps the store lets others in.
func (u *upkeep) run(ctx context.Context) {
	defer func() { u.client.Close(); u.stopListening() }()
	for failed := 0; ; {
		u.wait = intervals.Get().Members
		err := u.look(ctx)
		if failed++; err == nil {
			failed = 0
		}
		if failed == manyFailures && ctx.Err() == nil {
			u.daemon.log.Warn("cannot maintain this host's cluster membership; retrying", "error", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(u.wait):
		}
	}
}

func (u *upkeep) look(ctx context.Context) error {
	if time.Since(u.looked).Abs() > dueTime {
		u.looked = time.Now().Round(0) // by the wall clock, so that setting the clock has the certificate looked at
		if err := u.renew(ctx); err != nil {
			return err
		}
	}
	if err := u.reconnect(ctx); err != nil {
		return err
	}
	all, err := u.client.List(ctx)
	if errors.Is(err, cnm.Forbidden) {
		u.stopStore()
	}
	if moved := u.move(ctx, all); moved != nil || err != nil {
		return errors.Join(moved, err)
	}
	if err := u.follow(ctx); err != nil {
		return err
	}
	if slices.ContainsFunc(all, func(m members.Member) bool { return m.Learner }) {
		u.wait = intervals.Get().MembersChanging
	}
	host, err := u.match(all)
	if err != nil {
		return err
	}
	u.client.Use(host.Stores)
	if !host.Member {
		return nil
	}
	changed, err := u.client.Lead(ctx, host.Address, u.hosts)
	if err != nil {
		return err
	}
	if changed {
		u.wait = intervals.Get().MembersChanging
	}
	if _, door := u.state(); door == nil && slices.Contains(host.Stores, netip.AddrPortFrom(host.Address, membership.StorePort)) {
		return u.openDoor(ctx)
	}
	return nil
}

// stopStore ends the member of a host that was removed: the others take nothing from it any more.
func (u *upkeep) stopStore() {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.part.store != nil {
		u.part.store.stop()
		u.part.store = nil
	}
}

// follow opens the engine again if the store was begun anew from a backup: what the engine awaits there may never come.
func (u *upkeep) follow(ctx context.Context) error {
	is := u.client.Store
	if u.store == 0 || u.store == is {
		u.store = is
		return nil
	}
	if !u.changing.TryLock() {
		return errChanging
	}
	defer u.changing.Unlock()
	u.daemon.log.Info("the cluster store has changed")
	if err := u.daemon.replace(ctx, func(context.Context) error { return nil }); err != nil {
		return err
	}
	u.store = is
	return nil
}

// renew gets another certificate in time.
func (u *upkeep) renew(ctx context.Context) error {
	due, err := u.folder.Due(time.Now())
	if err != nil || !due {
		return err
	}
	if err := u.folder.Renew(ctx, false); err != nil {
		if own, readErr := u.folder.Certificate(); readErr == nil && !authority.Current(own, time.Now()) && !errors.Is(err, cnm.Forbidden) {
			u.looked = time.Time{} // nothing works without it, so the next look tries again
		}
		return err
	}
	u.daemon.log.Info("renewed this host's cluster certificate")
	return nil
}

// openDoor lets hosts in here, too: the first one may fail for good.
func (u *upkeep) openDoor(ctx context.Context) error {
	if err := u.folder.TakeKey(ctx); err != nil {
		return err
	}
	door, err := u.newDoor()
	if err != nil {
		return err
	}
	was, _ := u.state()
	host := *was
	host.Door = netip.AddrPortFrom(host.Address, membership.DoorPort)
	if err := u.folder.Update(host); err != nil {
		return err
	}
	u.listen(ctx, door, &host)
	u.mu.Lock()
	defer u.mu.Unlock()
	u.know(&host)
	u.door = door
	return nil
}

// reconnect opens another client when this host has another address: nothing comes back by connections from the old one, and
// they take half a minute to notice.
func (u *upkeep) reconnect(ctx context.Context) error {
	address := u.ownAddress(ctx)
	if !u.address.IsValid() || address == u.address {
		u.address = address
		return nil
	}
	u.mu.Lock()
	client, err := members.Open(u.host, u.access)
	u.mu.Unlock()
	if err != nil {
		return err
	}
	u.client.Close()
	u.client, u.address = client, address
	return nil
}

// move has this host keep its place in the cluster when it gets another address. All are the members of the store, nil if it
// does not answer. A host that keeps the data leaves them to the others, which let it keep them again at its new address.
func (u *upkeep) move(ctx context.Context, all []members.Member) error {
	was, door := u.state()
	address := u.ownAddress(ctx)
	if was.Local.IsValid() {
		return u.noteLocal(address)
	}
	if was.Named || !address.IsValid() || address == was.Address {
		return nil
	}
	others := slices.ContainsFunc(all, func(m members.Member) bool { return m.Address != was.Address && m.Started && !m.Learner })
	if was.Member && !others {
		if u.lost != address {
			u.lost = address
			u.daemon.log.Error("this host is an etcd member and its address has changed: the other hosts still use the old one; "+
				"give it the old address back, in your network settings or as a secondary address", "address", address, "old", was.Address)
		}
		return nil
	}
	is := *was
	is.Address = address
	if door != nil {
		is.Door = netip.AddrPortFrom(address, membership.DoorPort)
	}
	if err := u.folder.Update(is); err != nil {
		return err
	}
	err := u.folder.Renew(ctx, true)
	if err == nil {
		err = u.noteMove(ctx)
	}
	if err != nil {
		return errors.Join(err, u.folder.Update(*was))
	}
	u.mu.Lock()
	u.know(&is)
	u.mu.Unlock()
	u.daemon.log.Info("this host's cluster address has changed", "address", address, "before", was.Address)
	u.listen(ctx, door, &is)
	return nil
}

// noteMove has the store know the address of this host's certificate.
func (p *part) noteMove(ctx context.Context) error {
	certificate, err := p.folder.Certificate()
	if err != nil {
		return err
	}
	store, err := p.openStore()
	if err != nil {
		return err
	}
	return errors.Join(membership.Move(ctx, store, certificate, hostName()), store.Close())
}

// match makes this host's part what the list of members says.
func (p *part) match(all []members.Member) (*membership.Host, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	was, is := p.host, *p.host
	is.Stores, is.Member, is.MemberID = nil, false, 0
	var peers []netip.Addr
	started := false
	for _, m := range all {
		peers = append(peers, m.Address)
		if m.Started && !m.Learner {
			is.Stores = append(is.Stores, netip.AddrPortFrom(m.Address, membership.StorePort))
		}
		if m.Address == is.Address && !is.Worker {
			is.Member, is.MemberID, started = true, m.ID, m.Started
		}
	}
	if len(is.Stores) == 0 {
		return was, nil // a store that has only begun
	}
	slices.SortFunc(is.Stores, netip.AddrPort.Compare)
	slices.SortFunc(peers, netip.Addr.Compare)
	// A member must know all others when it starts first. The one that began the store learns its number here.
	other := is.Member != was.Member || was.MemberID != 0 && is.MemberID != was.MemberID ||
		is.Member && !started && was.Peers != nil && !slices.Equal(peers, was.Peers)
	if !other && is.MemberID == was.MemberID && slices.Equal(is.Stores, was.Stores) {
		return was, nil
	}
	if !other {
		p.know(&is)
		return p.host, p.folder.Update(is)
	}
	if is.Peers = nil; is.Member {
		is.Peers = peers
		if _, err := findStore(); err != nil {
			return nil, err
		}
	}
	return p.become(&is)
}

// become begins another part in the store, or ends it. The caller holds the lock.
func (p *part) become(host *membership.Host) (*membership.Host, error) {
	p.daemon.log.Info("this host's etcd membership is changing", "keeps it", host.Member)
	if p.store != nil {
		p.store.stop()
		p.store = nil
	}
	// What an earlier member of this host has left is worth nothing: the new one gets all from the others.
	if err := os.RemoveAll(p.folder.Store()); err != nil {
		return nil, cnm.E("remove old etcd data", cnm.Forbidden, err)
	}
	if err := p.folder.Update(*host); err != nil {
		return nil, err
	}
	p.know(host)
	if host.Member {
		p.store = startStore(p.folder, p.daemon.log)
	}
	return host, nil
}

// sign is when a host has reported, by its own clock, and when that was seen here.
type sign struct{ reported, seen time.Time }

// hosts returns those that may keep the store. Their clocks are not compared with this one's: a host is alive whose reports change.
func (u *upkeep) hosts(ctx context.Context) (out []members.Host, err error) {
	s := u.daemon.gate.current.Load()
	if s == nil {
		return nil, cnm.E("list hosts", cnm.Unavailable, errors.New("the daemon is starting"))
	}
	all, err := s.engine.Cluster().Hosts(ctx)
	if err != nil {
		return nil, err
	}
	admitted, err := membership.Admissions(ctx, s.engine.Inside().Config.Shared)
	if err != nil {
		return nil, err
	}
	workers := 0
	for _, a := range admitted {
		if a.Worker {
			workers++
		}
	}
	keepers := u.Keepers()
	own, _ := u.state()
	choosing := len(keepers) < members.Enough && len(admitted)-workers >= members.Enough
	for _, h := range all {
		if a, ok := admitted[h.ID]; !ok || a.Worker || !mayKeep(h, own.Address) && !slices.Contains(keepers, h.Address) {
			continue
		}
		last, known := u.heard[h.ID]
		if !known || !last.reported.Equal(h.Seen) {
			last = sign{h.Seen, time.Now()}
			u.heard[h.ID] = last
		}
		alive := time.Since(last.seen) < silentTime
		// A host that proves its identity is alive without reports. One of an older release cannot, and would give workers all rights.
		if choosing && (!alive || workers > 0) && !slices.Contains(keepers, h.Address) {
			alive = u.folder.Answers(ctx, authority.Host{ID: h.ID, Address: h.Address})
		}
		out = append(out, members.Host{Address: h.Address, Alive: alive})
	}
	return out, nil
}

// Expel implements httpserver.Membership. The host whose member leads would notice, too, that a host is gone, but some seconds
// later: until then, a host that keeps the store gets all that is written there.
func (p *part) Expel(ctx context.Context, address netip.Addr, remove func(context.Context) error) error {
	op := "remove host at " + address.String()
	host, _ := p.state()
	if host != nil && host.Worker {
		return cnm.E(op, cnm.Forbidden, errWorker)
	}
	if host == nil || !address.IsValid() || address == host.Address {
		return remove(ctx)
	}
	if at := netip.AddrPortFrom(address, membership.StorePort); len(host.Stores) == 1 && host.Stores[0] == at {
		return cnm.E(op, cnm.Forbidden, errors.New("it is the only etcd member, so removing it would destroy the cluster; run on that host: dnet cluster leave"))
	}
	client, err := members.Open(host, p.access)
	if err != nil {
		return err
	}
	defer client.Close()
	retire := func() error {
		ctx, cancel := context.WithTimeout(ctx, storeFree)
		defer cancel()
		return client.Retire(ctx, address)
	}
	if err := retire(); err != nil {
		return cnm.E(op, cnm.Unavailable, fmt.Errorf("without it, the cluster would lose quorum: start the etcd members that are down, or remove them first: %w", err))
	}
	if err := remove(ctx); err != nil {
		return err
	}
	return retire() // it may have been asked to keep the data again in between
}

// Keepers implements httpserver.Membership.
func (p *part) Keepers() (out []netip.Addr) {
	if host, _ := p.state(); host != nil {
		for _, at := range host.Stores {
			out = append(out, at.Addr())
		}
	}
	return out
}
