package nft

import (
	"encoding/binary"
	"errors"
	"hash/fnv"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/netstate"
)

// Name prefixes of the chain and sets that a verdictLog adds to a table. The log's netstate.LogReason is appended to
// each.
const (
	chainLog    = "log-"
	setCounted  = "counted-"  // counts packets per policy
	setRate     = "rate-"     // limits the log rate per link
	setUnlogged = "unlogged-" // counts, per protocol, the packets that exceeded that rate
)

const (
	// verdictLogRate is the maximum number of verdicts per second that are logged for one link. It is also the burst
	// size. The limit is per link so that one container cannot crowd out others.
	verdictLogRate = 1000
	// counterLife is how long a counter is kept after its last packet, even if its policy is gone.
	counterLife = 7 * 24 * time.Hour
	// maxCounters is the maximum size of each set of a verdictLog.
	maxCounters = 1 << 14
	// loggedBytes is how much of each packet is logged: enough for the IP header, usual IPv6 extension headers and the
	// ports.
	loggedBytes = 128
)

// LogGroup returns the nflog group that all our rules log to. A group can have only one reader, so the number is
// derived from the table's name, which differs between instances on a host.
func (o Options) LogGroup() uint16 {
	const first, count = 40000, 20000 // operators choose small numbers
	hash := fnv.New32a()
	_, _ = hash.Write([]byte(o.Table))
	return uint16(first + hash.Sum32()%count)
}

// verdictLog builds the nftables rules that count and log packets for one netstate.LogReason, such as a drop by an
// egress policy. It works in a table of any family. If no process reads the log, the kernel discards it at no cost.
type verdictLog struct {
	reason netstate.LogReason
	// link selects the container's link: expr.MetaKeyIIFNAME or expr.MetaKeyOIFNAME.
	link  expr.MetaKey
	group uint16
	rate  uint32
	// suffix is appended to the names of this log's sets and chain. It keeps the names unique when two tables log
	// packets for the same netstate.LogReason.
	suffix string
}

func (o Options) verdictLog(reason netstate.LogReason, link expr.MetaKey) verdictLog {
	return verdictLog{reason: reason, link: link, group: o.LogGroup(), rate: verdictLogRate}
}

// addTo adds to l the sets and the chain that [verdictLog.count] and [verdictLog.log] use. The chain comes first, so
// that all others can jump to it.
func (v verdictLog) addTo(l *layout) {
	name := string(v.reason) + v.suffix
	l.shapes = append(l.shapes,
		setShape{name: setCounted + name, key: types(nftables.TypeClassID), learned: maxCounters},
		setShape{name: setRate + name, key: types(nftables.TypeIFName), learned: maxCounters},
		setShape{name: setUnlogged + name, key: types(nftables.TypeInetProto), learned: maxCounters})
	tooFast := &expr.Limit{Type: expr.LimitTypePkts, Rate: uint64(v.rate), Unit: expr.LimitTimeSecond, Burst: v.rate, Over: true}
	l.chains = append([]chain{{name: chainLog + name, rules: []rule{
		static("over the link's rate limit, only count", meta(v.link, register1), updateSet(setRate+name, time.Minute, tooFast),
			transport(), updateSet(setUnlogged+name, counterLife, &expr.Counter{}), leave()),
		static("log the packet for dnet flows", match{&expr.Log{
			Key:  1<<unix.NFTA_LOG_GROUP | 1<<unix.NFTA_LOG_PREFIX | 1<<unix.NFTA_LOG_SNAPLEN,
			Data: []byte(v.reason), Group: v.group, Snaplen: loggedBytes,
		}}),
	}}}, l.chains...)
}

// count returns an expression that increments a policy's packet counter. An earlier expression must have stored the
// number that identifies the policy in the packet's "meta priority" field. Put the verdict in a separate rule, because
// the kernel skips the rest of this rule if the set of counters is full.
func (v verdictLog) count() match {
	return all(meta(expr.MetaKeyPRIORITY, register1), updateSet(setCounted+string(v.reason)+v.suffix, counterLife, &expr.Counter{}))
}

// log logs the packet, and goes on with the next rule.
func (v verdictLog) log() match { return jump(chainLog + string(v.reason) + v.suffix) }

// updateSet adds the key in the first register to a dynamic set, or refreshes that element's timeout. It also evaluates
// the given per-element expressions, such as a counter or a rate limit.
func updateSet(set string, timeout time.Duration, expressions ...expr.Any) match {
	return match{&expr.Dynset{SrcRegKey: register1, SetName: set, Operation: unix.NFT_DYNSET_OP_UPDATE, Timeout: timeout, Exprs: expressions}}
}

// Counters returns the verdict counters of the Filter's tables and of the named Ingress tables.
func (f *Filter) Counters(ingress ...string) (netstate.VerdictCounters, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := slices.AppendSeq(slices.Collect(maps.Values(f.sets)), maps.Values(f.traces.sets))
	for _, name := range ingress {
		for _, family := range []nftables.TableFamily{nftables.TableFamilyIPv4, nftables.TableFamilyIPv6} {
			all = append(all, &nftables.Set{Table: &nftables.Table{Name: name, Family: family}, Name: setUnlogged + string(netstate.LogClientDrop)})
		}
	}
	out, err := f.readCounters(slices.Values(all))
	out.Unlogged += f.traces.unlogged
	return out, errno.Wrap("nftables: read counters", err)
}

func (s socket) readCounters(sets iter.Seq[*nftables.Set]) (netstate.VerdictCounters, error) {
	out := netstate.VerdictCounters{Packets: make(map[netstate.PolicyVerdict]uint64)}
	for set := range sets {
		name := set.Name
		reason, byPolicy := strings.CutPrefix(strings.TrimSuffix(name, routedSuffix), setCounted)
		if !byPolicy && !strings.HasPrefix(name, setUnlogged) {
			continue
		}
		// Check that the set exists before reading its elements. The error from GetSetElements does not distinguish a
		// missing table from other failures.
		if _, err := s.conn.GetSetByName(set.Table, name); errors.Is(err, unix.ENOENT) {
			continue
		}
		elements, err := s.conn.GetSetElements(set)
		if err != nil {
			return out, err
		}
		for _, e := range elements {
			switch {
			case e.Counter == nil:
			case byPolicy:
				out.Packets[netstate.PolicyVerdict{Number: binary.NativeEndian.Uint32(e.Key), Reason: netstate.LogReason(reason)}] += e.Counter.Packets
			default:
				out.Unlogged += e.Counter.Packets
			}
		}
	}
	return out, nil
}
