package nodeport

import (
	"cmp"
	"fmt"
	"iter"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// This file decides which service holds a host port that several publish. The decision depends only on records, so all
// hosts with the same records agree.

// standing is the strength of a claim. The lowest wins.
type standing int

const (
	// holdsHere is a holder on a local network. It comes first because other hosts do not see its claim, and so cannot
	// tell their services to wait for it.
	holdsHere standing = iota
	holds
	// unranked is a service of a swarm, or one whose record an earlier release wrote. Such services are ordered by network
	// and name, as that release does.
	unranked
	waits
	// unclaimed is a port that its record's claims leave out.
	unclaimed
)

// shared reports whether other hosts know the service's ports.
func (s *service) shared() bool { return s.network.Scope == cnm.Global && !s.local }

func (s *service) String() string { return s.name + "." + s.network.Name }

// rank returns the service's best standing for a port, and when it first claimed the port; zero if that is not known.
func (s *service) rank(key portKey) (best standing, since int64) {
	best = unclaimed
	for _, c := range s.claims {
		if !c.Covers(key.protocol, key.floating, key.port) {
			continue
		}
		switch {
		case c.Since <= 0:
			best = min(best, unranked)
			continue
		case c.Waiting:
			best = min(best, waits)
		case s.shared():
			best = min(best, holds)
		default:
			best = holdsHere
		}
		since = min(c.Since, cmp.Or(since, c.Since))
	}
	return best, since
}

func (s *service) outranks(o *service, key portKey) bool {
	mine, mySince := s.rank(key)
	theirs, theirSince := o.rank(key)
	if mine == unranked {
		mySince, theirSince = 0, 0
	}
	return cmp.Or(cmp.Compare(mine, theirs), cmp.Compare(mySince, theirSince), s.compare(*o)) < 0
}

// kept returns the ports that the service's record keeps for its backends.
func (s *service) kept() (out []cnm.PortBinding) {
	for _, c := range s.claims {
		if c.Kept {
			out = append(out, bindingOf(c))
		}
	}
	return out
}

func bindingOf(c cnm.PortClaim) cnm.PortBinding {
	return cnm.PortBinding{Protocol: c.Protocol, HostPort: c.First, Port: c.First, PortEnd: c.Last, HostIP: c.Floating, Floating: c.Floating.IsValid()}
}

// claimsOn returns a claim for each binding, with the given time.
func claimsOn(ports []cnm.PortBinding, since int64) (out []cnm.PortClaim) {
	for _, b := range ports {
		r := b.HostPorts()
		out = appendClaim(out, cnm.PortClaim{Protocol: b.Protocol, First: r.First, Last: r.Last, Floating: floatingAddress(b), Since: since, Waiting: since != 0})
	}
	return out
}

// appendClaim appends a claim, or extends the last one if the new one continues it.
func appendClaim(claims []cnm.PortClaim, c cnm.PortClaim) []cnm.PortClaim {
	if last := len(claims) - 1; last >= 0 {
		next := claims[last]
		next.First, next.Last = c.First, c.Last
		if next == c && int(claims[last].Last)+1 == int(c.First) {
			claims[last].Last = c.Last
			return claims
		}
	}
	if slices.Contains(claims, c) {
		return claims
	}
	return append(claims, c)
}

// publishesPort reports whether one of the bindings includes a host port.
func publishesPort(ports []cnm.PortBinding, key portKey) bool {
	return slices.ContainsFunc(ports, func(b cnm.PortBinding) bool {
		return b.Protocol == key.protocol && floatingAddress(b) == key.floating && b.HostPorts().Contains(key.port)
	})
}

// contest holds the outcome for all ports. Ranges are split so that any two have either the same ports or none in
// common, and each part is identified by its first port.
type contest struct {
	all  []service
	cuts cuts
	// holders has the holder of each port on this host. sharedHolders leaves out the services of local networks.
	holders, sharedHolders map[portKey]*service
	// contested is the set of ports that several services want.
	contested map[portKey]bool
}

func newContest(all []service) *contest {
	c := &contest{
		all: all, cuts: rangeCuts(all), holders: make(map[portKey]*service), sharedHolders: make(map[portKey]*service), contested: make(map[portKey]bool),
	}
	offer := func(holders map[portKey]*service, key portKey, s *service) {
		rival := holders[key]
		if rival == s {
			return
		}
		if rival != nil {
			c.contested[key] = true
		}
		if rival == nil || s.outranks(rival, key) {
			holders[key] = s
		}
	}
	rivals := make(map[portKey][]*service)
	for i := range all {
		s := &all[i]
		for key := range c.parts(slices.Concat(s.ports, s.kept())) {
			rivals[key] = append(rivals[key], s)
			offer(c.holders, key, s)
			if s.shared() {
				offer(c.sharedHolders, key, s)
			}
		}
	}

	for key := range c.contested {
		if c.holders[key].isAway && !key.floating.IsValid() {
			c.holders[key] = cmp.Or(findUnopposed(rivals[key], key), c.holders[key])
		}
	}
	return c
}

// findUnopposed returns the service of this host that shares no host with a service that outranks it, or nil. Hosts forward
// to each other by port, so a service needs its port on all its hosts, or its clients would reach another's backends.
func findUnopposed(rivals []*service, key portKey) *service {
	for _, s := range rivals {
		opposes := func(other *service) bool { return other != s && other.outranks(s, key) && s.sharesHostWith(other) }
		if !s.isAway && !slices.ContainsFunc(rivals, opposes) {
			return s
		}
	}
	return nil
}

// sharesHostWith reports whether a service that is not away may need its ports on a host that another service uses.
func (s *service) sharesHostWith(other *service) bool {
	if !other.isAway || !s.shared() {
		return !other.isAway
	}
	return len(s.hosts.IDs) == 0 || slices.ContainsFunc(s.hosts.IDs, func(id string) bool { return slices.Contains(other.hosts.IDs, id) })
}

// parts iterates over the parts into which the bindings are split.
func (c *contest) parts(ports []cnm.PortBinding) iter.Seq2[portKey, cnm.PortBinding] {
	return func(yield func(portKey, cnm.PortBinding) bool) {
		for _, b := range c.cuts.split(ports) {
			if !yield(portKey{b.Protocol, b.HostPort, floatingAddress(b)}, b) {
				return
			}
		}
	}
}

// wins reports whether a service holds a port on all hosts that have no local rival for it.
func (c *contest) wins(s *service, key portKey) bool {
	return c.holders[key] == s || c.sharedHolders[key] == s
}

// claim returns the claim that the service's records should have for a part. A service without one gets the given time.
func (c *contest) claim(s *service, key portKey, part cnm.PortBinding, now int64) cnm.PortClaim {
	_, since := s.rank(key)
	return cnm.PortClaim{
		Protocol: key.protocol, First: key.port, Last: part.HostPorts().Last, Floating: key.floating, Since: cmp.Or(since, now), Waiting: !c.wins(s, key),
	}
}

// claims returns the claims that a record of the service should have for its ports.
func (c *contest) claims(s *service, ports []cnm.PortBinding, now int64) (out []cnm.PortClaim) {
	for key, part := range c.parts(ports) {
		out = appendClaim(out, c.claim(s, key, part, now))
	}
	return out
}

// claimTime returns the time for a new claim: now, or a time after all known claims if the clock is behind them.
func claimTime(all []service) int64 {
	now := time.Now().UnixMilli()
	for _, s := range all {
		for _, c := range s.claims {
			now = max(now, min(c.Since, math.MaxInt64-1)+1)
		}
	}
	return now
}

// Conflict describes host ports that a service publishes, but that another one holds.
type Conflict struct {
	Protocol netstate.Protocol
	Ports    netstate.PortRange
	// Floating is the floating address at which the ports are published, if any.
	Floating netip.Addr
	// Holder and Waiter are the services' qualified names, SERVICE.NETWORK.
	Holder, Waiter string
	// Kept is true if no backend of the holder publishes the ports now, and they are kept for the next one.
	Kept bool

	holder *service
}

// conflicts returns the ports that services wait for, by service.
func (c *contest) conflicts() (out []Conflict) {
	for i := range c.all {
		s := &c.all[i]
		for key, part := range c.parts(s.ports) {
			holder := c.holders[key]
			if holder == s || (s.isAway && !key.floating.IsValid()) {
				continue
			}
			next := Conflict{
				Protocol: netstate.Protocol(key.protocol), Ports: part.HostPorts(), Floating: key.floating,
				Holder: holder.String(), Waiter: s.String(), Kept: !publishesPort(holder.ports, key), holder: holder,
			}
			if last := len(out) - 1; last >= 0 && out[last].continuesWith(next) {
				out[last].Ports.Last = next.Ports.Last
			} else {
				out = append(out, next)
			}
		}
	}
	return out
}

func (c Conflict) continuesWith(next Conflict) bool {
	adjacent := next.Ports.First >= c.Ports.First && int(next.Ports.First) <= int(c.Ports.Last)+1 && next.Ports.Last >= c.Ports.Last
	c.Ports = next.Ports
	return adjacent && c == next
}

func (c Conflict) covers(key portKey) bool {
	return uint8(c.Protocol) == key.protocol && c.Floating == key.floating && c.Ports.Contains(key.port)
}

// String says who holds the ports, and when the other service gets them.
func (c Conflict) String() string {
	ports := strconv.Itoa(int(c.Ports.First))
	if c.Floating.IsValid() {
		ports = netip.AddrPortFrom(c.Floating, c.Ports.First).String()
	}
	if c.Ports.Last > c.Ports.First {
		ports += fmt.Sprint("-", c.Ports.Last)
	}
	if c.Kept {
		return fmt.Sprintf("port %s/%s is %s for %.0f minutes after its last backend has left; service %q gets it then, or when that one is removed",
			ports, c.Protocol, cnm.KeptFor(c.Holder), keepTime.Minutes(), c.Waiter)
	}
	where := ""
	if c.holder != nil && !c.holder.shared() {
		where = " on this host"
	}
	return fmt.Sprintf("port %s/%s is held by service %q%s; service %q gets it when that one is removed", ports, c.Protocol, c.Holder, where, c.Waiter)
}

// Advice says how to end the conflict.
func (c Conflict) Advice() string {
	if c.Kept {
		return "start a backend of the holder, or release the port: " + shellcmd.Line("dnet service rm", c.Holder)
	}
	return fmt.Sprintf("publish service %q on another port, or remove one of the two services", c.Waiter)
}
