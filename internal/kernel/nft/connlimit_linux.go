package nft

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/big"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/kernel/nftrules"
	"github.com/docker/libnetwork/internal/netstate"
)

// The per-container connection limit is enforced in the anti-spoofing (guard) table of family inet. The limit's base
// chain is of type nat, so only a connection's first packet traverses it. Each container is identified by a number,
// called its account. The limit's chains store the sender's account in the packet's priority field.

// Sets and chains of the connection limit.
const (
	setAccounts   = "accounts"    // maps bridge and MAC address to the container's account number
	setLimitDrops = "limit-drops" // counts dropped packets per container
	setTracked    = "tracked-"    // counts each container's connections, split over several elements (shards)
	setFull       = "full-"       // containers that hit their limit within the last fullTime

	chainConnections = "connections"
	chainLimit       = "budgets"
	chainLimitDrop   = "limit-drop"
	chainCount       = "count-"
	chainOver        = "over-"
)

// Suffixes for the names of the sets and chains that count a container's connections. Each container has three separate
// budgets:
//   - budgetReserved is a quarter of the limit. It counts new TCP connections for as long as it has room.
//   - budgetNew is the rest of the limit. It counts all other new connections.
//   - budgetResumed counts TCP connections that conntrack first sees in mid-stream, as after a conntrack flush.
//
// A UDP flow counts until its timeout, since nothing closes it, so the first budget keeps datagrams from stopping TCP. The
// last lets open connections survive while the others are exhausted, and still limits an ACK flood.
const (
	budgetReserved = "reserved"
	budgetNew      = "new"
	budgetResumed  = "resumed"
)

const (
	// fullTime is how long a container's new connections are dropped outright after the container hits its limit.
	// During that time they bypass the "ct count" expression. That expression records even dropped connections in a
	// list, and frees only a few per tick, so a flood would grow the list without bound.
	fullTime = 100 * time.Millisecond
	// maxShards is the maximum number of elements in each nftables set that counts connections. Each element (a shard)
	// counts some of one container's connections. The kernel deletes a shard that has no connections left.
	maxShards = 1 << 22
	// shardSize is the number of connections per shard when the connection limit is large. A shard is a set element
	// that counts some of one container's connections. Shards are small because the kernel looks up every connection in
	// a shard before it adds another.
	shardSize = 32
	// shardTries is how many of a container's connection counters (shards) a new connection tries. The connection is
	// dropped only if all of those are full. One try is not enough: connections end unevenly, so a shard may be full
	// while the container is at only half of its limit.
	shardTries = 3
)

func limitShapes() []setShape {
	account := types(nftables.TypeClassID)
	out := []setShape{
		{name: setAccounts, key: types(nftables.TypeIFName, nftables.TypeEtherAddr), data: account},
		{name: setLimitDrops, key: account, learned: maxShards},
	}
	for _, budget := range []string{budgetReserved, budgetNew, budgetResumed} {
		out = append(out,
			setShape{name: setTracked + budget, key: types(nftables.TypeClassID, typeNumber), learned: maxShards, untimed: true},
			setShape{name: setFull + budget, key: account, learned: maxShards})
	}
	return out
}

// shards splits a container's connection limit across equal counters (shards), rounding down. It returns the number of
// shards and the size of each. All containers share the round-robin counter that picks a shard. The number of shards is
// therefore prime, so that containers that connect in strict rotation still use all of their shards.
func shards(limit int) (count, each int) {
	count = max(int(math.Sqrt(float64(limit))), limit/shardSize, 1)
	for count > 1 && !big.NewInt(int64(count)).ProbablyPrime(0) {
		count--
	}
	return count, max(limit/count, 1)
}

// limitChains returns the chains that enforce a per-container connection limit, or nil if limit is zero.
func limitChains(limit int) []chain {
	if limit == 0 {
		return nil
	}
	account := meta(expr.MetaKeyPRIORITY, register1)
	out := []chain{{name: chainLimitDrop, rules: []rule{
		static("count the drop for dnet doctor", account, updateSet(setLimitDrops, counterLife, &expr.Counter{})),
		static("drop: the container is at its connection limit", drop()),
	}}}
	count, each := shards(limit)
	out = append(out, budgetChains(budgetNew, count, each-each/4, chainLimitDrop)...)
	out = append(out, budgetChains(budgetReserved, count, each/4, chainCount+budgetNew)...)
	count, each = shards(limit / 2)
	out = append(out, budgetChains(budgetResumed, count, each, chainLimitDrop)...)
	// Test for an Ethernet link explicitly, as the nft program does in any rule that reads an Ethernet header.
	isEthernet := all(meta(expr.MetaKeyIIFTYPE, register1), equals(binary.NativeEndian.AppendUint16(nil, unix.ARPHRD_ETHER)...))
	return append(out,
		chain{name: chainLimit, rules: []rule{
			static("count mid-stream TCP connections that conntrack picks up again", midStream(), goTo(chainCount+budgetResumed)),
			static("count new TCP connections in their reserve first", isProtocol(unix.IPPROTO_TCP), goTo(chainCount+budgetReserved)),
			static("count other new connections", goTo(chainCount+budgetNew)),
		}},
		// Use the earliest priority that a nat chain can have: once a chain has translated a packet, later ones are
		// skipped.
		base(chainConnections, nftables.ChainHookPrerouting, priorityOffset(nftables.ChainPriorityConntrack, 1), nftables.ChainTypeNAT,
			static("limit the connections that a container opens", isEthernet, sender(etherSource, nil), inMap(setAccounts), storePriority(), goTo(chainLimit))))
}

// budgetChains returns the chains of a budget that has "count" shards, for "each" connections. A connection that does not
// fit goes to the chain "over".
func budgetChains(budget string, count, each int, over string) []chain {
	account := meta(expr.MetaKeyPRIORITY, register1)
	overShare := match{
		&expr.Numgen{Register: behindOne, Type: unix.NFT_NG_INCREMENTAL, Modulus: uint32(count)},
		&expr.Dynset{
			SrcRegKey: register1, SetName: setTracked + budget, Operation: unix.NFT_DYNSET_OP_ADD,
			Exprs: match{&expr.Connlimit{Count: uint32(each), Flags: expr.NFT_CONNLIMIT_F_INV}},
		},
	}
	out := []chain{{name: chainOver + budget, rules: []rule{
		static("mark the container's budget as full for a moment", account, updateSet(setFull+budget, fullTime)),
		static("the connection does not fit", goTo(over)),
	}}}
	for try := shardTries; try > 0; try-- {
		out = append(out, chain{name: fmt.Sprint(chainCount, budget, "-", try), rules: []rule{
			static("count the connection in the next shard", account, overShare, goTo(out[len(out)-1].name)),
			static("accept: the connection is within the limit", pass()),
		}})
	}
	return append(out, chain{name: chainCount + budget, rules: []rule{
		static("do not count if the budget was full a moment ago", account, inSet(setFull+budget), goTo(over)),
		static("find a counter shard that is not full", goTo(out[len(out)-1].name)),
	}})
}

// settleLimit tests whether the kernel can enforce a per-container connection limit. If so, it adds the limit's chains
// to the layout of the guard (anti-spoofing) table. If not, it records the reason in f.limitErr.
func (f *Filter) settleLimit(chains func(limit int) []chain) {
	if f.options.ConnectionLimit == nil || f.options.Tables == FilterTable {
		return
	}
	probe := layout{table: &nftables.Table{Name: f.options.Table + "-probe", Family: tableFamily}, shapes: limitShapes(), chains: chains(1)}
	switch { // rules that are installed need no test
	case f.hasLimitRules(chainFastPath):
		f.sparesFastPath = true
	case f.hasLimitRules(chainCount + budgetReserved):
	case f.probeLimit(probe.sparingFastPath()) == nil:
		f.sparesFastPath = true
	default:
		if f.limitErr = f.probeLimit(probe); f.limitErr != nil {
			return
		}
	}
	f.limit = f.options.ConnectionLimit()
	for i, l := range f.layouts {
		if l.table != f.sets[setAccounts].Table {
			continue
		}
		l.chains = append(l.chains, chains(f.limit)...)
		if f.sparesFastPath {
			l = l.sparingFastPath()
		}
		f.layouts[i] = l.withCachedMark()
	}
}

func (f *Filter) hasLimitRules(chain string) bool {
	rules, _ := nftrules.List(f.raw, byte(tableFamily), f.options.Table+guardSuffix, chain) // after an error, the caller tests the kernel
	return len(rules) > 0
}

// probeLimit tests for kernel support by creating a table and deleting it in the same batch.
func (f *Filter) probeLimit(probe layout) error {
	sets := make(map[string]*nftables.Set)
	for i, shape := range probe.shapes {
		sets[shape.name] = shape.set(probe.table, uint32(i+1))
	}
	probe.make(f.conn, sets)
	f.conn.DelTable(probe.table)
	return limitUnsupported(f.conn.Flush())
}

// limitUnsupported returns an Unsupported error if err means that the kernel lacks an nftables expression that the
// connection limit needs. For any other error it returns nil, so that a transient failure does not turn the limit off.
func limitUnsupported(err error) error {
	if !lacksExpression(err) {
		return nil
	}
	return cnm.E("", cnm.Unsupported, fmt.Errorf("this kernel's nftables cannot count connections (CONFIG_NFT_CONNLIMIT, CONFIG_NFT_NUMGEN and CONFIG_NFT_NAT): %w", err))
}

// ConnectionLimit returns the limit in force and its drop counters. It returns Unsupported if the kernel cannot enforce
// the configured limit.
func (f *Filter) ConnectionLimit() (netstate.ConnectionLimit, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.limit == 0 {
		return netstate.ConnectionLimit{}, f.limitErr
	}
	count, each := shards(f.limit)
	out, set := netstate.ConnectionLimit{Limit: count * each, SparesFastPath: f.sparesFastPath, Drops: make(map[uint32]netstate.LimitDrops)}, f.sets[setLimitDrops]
	if _, err := f.conn.GetSetByName(set.Table, set.Name); errors.Is(err, unix.ENOENT) {
		return out, nil // no network, so no table yet
	}
	elements, err := f.conn.GetSetElements(set)
	for _, e := range elements {
		if e.Counter != nil {
			out.Drops[binary.NativeEndian.Uint32(e.Key)] = netstate.LimitDrops{Packets: e.Counter.Packets, Ago: max(counterLife-e.Expires, 0)}
		}
	}
	return out, errno.Wrap("nftables: read the connection limit", err)
}
