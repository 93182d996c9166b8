package histories

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

const (
	network = "app"
	// electionTime is how long a step waits for quorum before it continues without it.
	electionTime = 6 * time.Second
	// commitTime is how long a change may take to reach the database of a member that is up to date.
	commitTime = 2 * time.Second
	// settleTime is the longest pause between two episodes.
	settleTime = 15 * time.Second
)

// open forms the cluster.
func (l *lab) open(h history) {
	for _, host := range l.hosts {
		host.boot()
	}
	for _, command := range []string{"cluster init", "network create --driver overlay --encrypt=false " + network} {
		_, err := l.host(1).dnet(strings.Fields(command)...)
		l.must(err)
	}
	for _, s := range h.opening {
		l.play(s)
		if s.kind == join && s.host >= 3 { // the first three hosts are the members
			l.must(testhost.Await(4*kerneltest.Limit, "the cluster to form", func() error { return united(l.hosts[:s.host]) }))
		}
	}
	l.must(l.host(1).createProject())
	_, err := l.host(1).dnet("cluster", "wait")
	l.must(err)
	for _, host := range l.hosts {
		host.startContainer()
	}
	l.play(step{edit, 2, int(l.seed)})
	if !l.model.hasQuorum() {
		l.t.Fatal("the members of a new cluster have stored no change")
	}
}

// observe tells the model what the disks hold.
func (l *lab) observe() {
	for _, h := range l.hosts {
		l.model.observe(h.number, h.votes(), inUseOn(h.disk()), asideOn(h.disk()))
	}
}

func (l *lab) play(s step) {
	l.note("%s", s)
	l.observe()
	if s.kind == settle {
		online := slices.DeleteFunc(slices.Clone(l.hosts), func(h *host) bool { return !h.online() })
		l.note("  %v", testhost.Await(settleTime, "one cluster", func() error { return united(online) }))
		return
	}
	switch h := l.host(s.host); s.kind {
	case edit:
		l.edit(h, rand.New(rand.NewPCG(uint64(s.with), 0)))
	case snapshot:
		h.snapshot(s.with)
		all := maps.Clone(l.model.disks[h.number])
		h.images[s.with] = image{all: all, inUse: inUseOn(h.snapshotDir(s.with))}
	case revert:
		h.replaceDisk(s.with)
		l.model.revert(h.number, h.images[s.with])
	case wipe:
		h.replaceDisk(0)
		l.model.wipe(h.number)
	case backUp:
		l.backUp(h, s.with)
	case restore, force:
		if file, made := l.backups[s.with]; made {
			l.takeOver(h, append(strings.Fields(string(s.kind)), file)...)
		}
	case recovery:
		l.takeOver(h, "recover")
	case remove:
		l.model.remove(h.number) // a command that fails may have removed the member
		_, _ = l.host(s.with).dnet("cluster", "rm", "--force", h.String())
	case join:
		if l.join(h, l.host(s.with)) {
			l.model.dismiss(h.number, nil)
		}
	case leave:
		l.model.disturb(h.number) // a command that fails may have removed the member
		if _, err := h.dnet("cluster", "leave", "--disconnect"); err == nil {
			l.model.remove(h.number)
			h.hasContainer = false
		}
	case purge:
		l.model.disturb(h.number)
		if h.purge() {
			l.model.remove(h.number)
			l.model.wipe(h.number)
			h.hasContainer = false
		}
	case recreate:
		l.recreate(h)
	case cutOff, reconnect:
		l.model.disturb(h.number)
		h.setCut(s.kind == cutOff)
	case powerOff:
		l.model.disturb(h.number)
		l.must(h.powerOff())
	case boot:
		h.boot()
		h.startContainer() // as a restart policy does
	case restart:
		l.model.disturb(h.number)
		h.restart()
	}
}

// awaitQuorum waits briefly for the host to have quorum, and reports whether it has.
func (h *host) awaitQuorum() bool {
	for range kerneltest.Poll(electionTime) {
		if v := h.view(); v.quorum || v.outside {
			return v.quorum
		}
	}
	return false
}

func (l *lab) backUp(h *host, number int) {
	file := filepath.Join(l.dir, fmt.Sprint("backup", number))
	if h.awaitQuorum() {
		if _, err := h.dnet("cluster", "backup", file); err == nil {
			l.backups[number] = file
		}
	}
}

// takeOver runs recover or restore, and reports whether that succeeded.
func (l *lab) takeOver(h *host, arguments ...string) bool {
	fromStandby := inUseOn(h.disk()) == nil
	if _, err := h.dnet(append([]string{"cluster"}, arguments...)...); err != nil {
		return false
	}
	if h.online() && l.model.hasQuorum() {
		l.t.Fatalf("displaced: %s succeeded on %s, although it can reach members %v, which have quorum", arguments[0], h, slices.Sorted(maps.Keys(l.model.quorum)))
	}
	l.model.takeOver(h.number, inUseOn(h.disk()))
	l.restored = l.restored || fromStandby || arguments[0] == "restore"
	return true
}

var (
	joinLine   = regexp.MustCompile(`dnet (cluster join \S+ \S+)`)
	removeLine = regexp.MustCompile(`remove it there with: dnet cluster rm (\w+)`)
)

// join joins host h to the cluster, with the join command that the host "by" prints. If the error says to remove h's old
// entry, join does that and tries again.
func (l *lab) join(h, by *host) bool {
	out, _ := by.dnet("cluster", "token")
	line := joinLine.FindStringSubmatch(out)
	if line == nil {
		return false
	}
	out, err := h.dnet(strings.Fields(line[1])...)
	if old := removeLine.FindStringSubmatch(out); err != nil && old != nil {
		l.model.remove(h.number)
		if _, err = by.dnet("cluster", "rm", "--force", old[1]); err == nil {
			_, err = h.dnet(strings.Fields(line[1])...)
		}
	}
	return err == nil
}

// edit makes a few changes on a host, and stops at the first that fails. The last change always creates a policy, because
// its marker is needed to detect the removals before it.
func (l *lab) edit(h *host, random *rand.Rand) {
	if !h.awaitQuorum() {
		l.note("  no quorum")
		return
	}
	var done []*change
	for _, c := range l.chooseChanges(h, random) {
		l.model.changes = append(l.model.changes, c)
		if _, err := h.dnet(c.command()...); err != nil {
			break
		}
		done = append(done, c)
	}
	for len(done) > 0 && done[len(done)-1].value == "" { // no marker shows who stores it
		done = done[:len(done)-1]
	}
	if len(done) == 0 {
		return
	}
	members := l.awaitStored(done[len(done)-1].marker)
	l.note("  stored by %v", slices.Sorted(maps.Keys(members)))
	for _, c := range done {
		l.model.acknowledge(c, members)
	}
	if h.cut { // the only member has quorum alone, but no other host can know that
		l.model.disturb(h.number)
	}
}

func (l *lab) chooseChanges(h *host, random *rand.Rand) (changes []*change) {
	marker := func() string {
		l.markers++
		return fmt.Sprintf("mark%03d", l.markers)
	}
	create := func(kind string) *change {
		name := marker()
		return &change{object: kind + " " + name + "." + network, value: name, marker: name}
	}
	last := create("policy")
	present, _ := h.inForce() // without a list, it only creates
	objects := slices.Sorted(maps.Keys(present))
	random.Shuffle(len(objects), func(i, j int) { objects[i], objects[j] = objects[j], objects[i] })
	for _, object := range objects[:min(len(objects), random.IntN(3))] {
		if strings.HasPrefix(object, "service") && random.IntN(3) > 0 {
			alias := marker()
			changes = append(changes, &change{object: object, value: alias, marker: alias})
		} else {
			changes = append(changes, &change{object: object, marker: last.marker})
		}
	}
	if len(objects) < 3 || random.IntN(2) == 0 {
		changes = append(changes, create("service"))
	}
	return append(changes, last)
}

func (c *change) command() []string {
	kind, name, _ := strings.Cut(c.object, " ")
	switch {
	case c.value == "":
		return []string{kind, "rm", name}
	case kind == "policy":
		return []string{kind, "create", name, "--from", "none"}
	case strings.HasPrefix(name, c.value):
		return []string{kind, "create", name}
	}
	return []string{kind, "update", name, "--alias", c.value}
}

// awaitStored waits for a marker to reach the voting members' databases, and returns the members that have it. It fails the
// test if no disk gets the marker.
func (l *lab) awaitStored(marker string) set[int] {
	members := make(set[int])
	for waited := range kerneltest.Poll(kerneltest.Limit) {
		stored, all := false, true
		for _, h := range l.hosts {
			inUse := inUseOn(h.disk())
			if inUse[marker] && h.votes() {
				members[h.number] = true
			} else if h.votes() && h.online() {
				all = false
			}
			stored = stored || inUse[marker] || asideOn(h.disk())[marker]
		}
		if stored && (all || waited > commitTime) {
			return members
		}
	}
	l.t.Fatalf("lost: %s was acknowledged, and no etcd database has it", marker)
	return nil
}

// united returns an error unless the hosts have quorum, list exactly each other, and have as many members as they should.
func united(hosts []*host) error {
	members := 3
	if len(hosts) < 3 {
		members = 1
	}
	var first view
	for i, h := range hosts {
		v := h.view()
		if i == 0 {
			first = v
		}
		if !v.quorum || len(v.ids) != len(hosts) || v.members < members || !slices.Equal(v.ids, first.ids) {
			return fmt.Errorf("%s has %+v", h, v)
		}
	}
	return nil
}
