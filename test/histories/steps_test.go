package histories

import (
	"fmt"
	"math/rand/v2"
)

type kind string

const (
	edit      kind = "edit"     // create, change or remove policies and services
	snapshot  kind = "snapshot" // copy the disk, as a hypervisor does
	revert    kind = "revert"   // power off, and go back to a snapshot
	wipe      kind = "wipe"     // power off, and empty the disk
	backUp    kind = "backup"
	restore   kind = "restore"
	force     kind = "restore --force"
	recovery  kind = "recover"
	remove    kind = "remove"
	join      kind = "join"
	leave     kind = "leave"
	purge     kind = "purge"    // what "apt purge" runs, and a new installation if that succeeds
	recreate  kind = "recreate" // remove the containers and their network, and create both again
	cutOff    kind = "cut off"
	reconnect kind = "reconnect"
	powerOff  kind = "power off"
	boot      kind = "boot"
	restart   kind = "restart"
	settle    kind = "settle" // give the hosts time to heal
)

type step struct {
	kind kind
	host int
	// with is the step's argument. Depending on the kind of step, it is the number of a snapshot or backup (from 1), the
	// host that removes or invites this host, or the seed of an edit.
	with int
}

func (s step) String() string {
	switch s.kind {
	case settle:
		return string(s.kind)
	case snapshot, revert, backUp, restore, force:
		return fmt.Sprintf("%s h%d, number %d", s.kind, s.host, s.with)
	case remove, join:
		return fmt.Sprintf("%s h%d, by h%d", s.kind, s.host, s.with)
	}
	return fmt.Sprintf("%s h%d", s.kind, s.host)
}

// history is a sequence of steps that begins after the first host has created a cluster. Its opening steps join the other
// hosts, and must succeed.
type history struct {
	hosts          int
	opening, steps []step
}

// generator generates histories. It tracks just enough of the hosts' state to avoid impossible steps.
type generator struct {
	*rand.Rand
	hosts     int
	steps     []step
	off, cut  set[int]
	snapshots map[int]int
	backups   int
}

// generate returns a history of two episodes. Every third seed uses only two hosts. An episode is a known dangerous sequence
// of steps, from which some are dropped and into which others are inserted at random.
func generate(seed uint64) history {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), off: make(set[int]), cut: make(set[int]), snapshots: make(map[int]int)}
	g.hosts = g.oneOf(3, 3, 4)
	if seed%3 == 0 {
		g.hosts = 2
	}
	early := g.oneOf(2, 2, 3) // the first host is the only member until the third joins
	g.add(step{edit, 1, 0})
	for host := 2; host <= g.hosts; host++ {
		if host == early {
			g.add(step{snapshot, 1, 0})
		}
		g.add(step{join, host, 1})
	}
	h := history{hosts: g.hosts, opening: g.steps}
	g.steps = nil
	episodes := []func(a, b, c int) []step{
		g.twoReverted, g.earlySnapshot, g.staleRecovery, g.restoreBesideQuorum, g.goBack, g.loseDisks, g.replaceHost, g.anything,
		g.retireHost, g.restoreRecreated, g.twoOfThree,
	}
	turn := seed
	if g.hosts == 2 {
		episodes, turn = []func(a, b, c int) []step{g.memberIsLost, g.memberIsAway, g.memberIsReverted, g.retireHost, g.restoreRecreated, g.anything}, seed/3
	}
	// Choose the first episode by rotation, so that consecutive seeds cover all episodes.
	for _, episode := range []int{int(turn % uint64(len(episodes))), g.IntN(len(episodes))} {
		if len(g.steps) > 0 && g.IntN(3) > 0 {
			g.add(step{kind: settle})
		}
		order := g.Perm(3)
		if g.hosts == 2 {
			order = append(g.Perm(2), g.IntN(2))
		}
		for _, s := range episodes[episode](order[0]+1, order[1]+1, order[2]+1) {
			if g.IntN(10) == 0 {
				g.add(g.randomStep())
			}
			if g.IntN(15) > 0 {
				g.add(s)
			}
		}
	}
	h.steps = g.steps
	return h
}

func (g *generator) oneOf(numbers ...int) int  { return numbers[g.IntN(len(numbers))] }
func (g *generator) either(kinds ...kind) kind { return kinds[g.IntN(len(kinds))] }

// add appends a step, unless it is impossible. A step that needs a snapshot or backup, and names none, gets the latest one.
func (g *generator) add(s step) {
	possible := !g.off[s.host]
	switch s.kind {
	case edit:
		s.with = g.IntN(1 << 30)
	case snapshot:
		g.snapshots[s.host]++
		s.with, possible = g.snapshots[s.host], true
	case revert:
		if s.with == 0 || s.with > g.snapshots[s.host] {
			s.with = g.snapshots[s.host]
		}
		possible = s.with > 0
		g.off[s.host] = g.off[s.host] || possible
	case wipe:
		g.off[s.host], possible = true, true
	case backUp:
		if possible {
			g.backups++
		}
		s.with = g.backups
	case restore, force:
		if s.with == 0 || s.with > g.backups {
			s.with = g.backups
		}
		possible = possible && s.with > 0
	case remove:
		possible = s.with != s.host && !g.off[s.with]
	case join:
		possible = possible && s.with != s.host && !g.off[s.with] && !g.cut[s.with] && !g.cut[s.host]
	case cutOff, reconnect:
		possible = g.cut[s.host] == (s.kind == reconnect)
		g.cut[s.host] = s.kind == cutOff
	case powerOff, boot:
		possible = g.off[s.host] == (s.kind == boot)
		g.off[s.host] = s.kind == powerOff
	}
	if possible {
		g.steps = append(g.steps, s)
	}
}

func (g *generator) randomStep() step {
	k := g.either(edit, edit, snapshot, snapshot, revert, revert, wipe, backUp, restore, force, recovery, remove, join, leave, purge, recreate,
		cutOff, reconnect, powerOff, boot, boot, restart, restart)
	return step{k, 1 + g.IntN(g.hosts), 1 + g.IntN(g.hosts)}
}

func (g *generator) anything(a, b, _ int) []step {
	steps := []step{{snapshot, a, 0}, {backUp, b, 0}, {edit, a, 0}}
	for range 8 {
		steps = append(steps, g.randomStep())
	}
	return steps
}

func (g *generator) twoReverted(a, b, c int) []step {
	return []step{
		{snapshot, a, 0}, {snapshot, b, 0}, {edit, c, 0}, {g.either(powerOff, cutOff, edit), c, 0},
		{revert, a, 0}, {revert, b, 0}, {boot, a, 0}, {boot, b, 0}, {g.either(edit, edit, restart), a, 0}, {boot, c, 0}, {reconnect, c, 0},
	}
}

func (g *generator) earlySnapshot(_, _, _ int) []step {
	other := g.oneOf(2, 3)
	return []step{
		{edit, other, 0}, {revert, 1, 1}, {boot, 1, 0}, {edit, g.oneOf(1, other), 0},
		{g.either(restart, powerOff), other, 0}, {boot, other, 0}, {edit, g.oneOf(2, 3), 0},
	}
}

func (g *generator) staleRecovery(a, b, c int) []step {
	if g.IntN(2) == 0 {
		return []step{{cutOff, c, 0}, {edit, a, 0}, {recovery, c, 0}, {edit, c, 0}, {edit, b, 0}, {reconnect, c, 0}}
	}
	return []step{
		{powerOff, c, 0}, {edit, a, 0}, {powerOff, a, 0}, {powerOff, b, 0}, {boot, c, 0}, {recovery, c, 0}, {edit, c, 0}, {boot, a, 0}, {boot, b, 0},
	}
}

func (g *generator) restoreBesideQuorum(a, b, _ int) []step {
	c := 1 + g.IntN(g.hosts)
	return []step{
		{backUp, a, 0}, {edit, b, 0}, {g.either(wipe, wipe, restart), c, 0}, {boot, c, 0}, {g.either(restore, force), c, 0}, {edit, b, 0}, {join, c, a},
	}
}

func (g *generator) goBack(a, b, c int) []step {
	return []step{
		{backUp, b, 0}, {edit, c, 0}, {powerOff, b, 0}, {g.either(powerOff, cutOff), c, 0}, {force, a, 0}, {edit, a, 0},
		{boot, b, 0}, {boot, c, 0}, {reconnect, c, 0},
	}
}

func (g *generator) loseDisks(a, b, c int) []step {
	steps := []step{{backUp, c, 0}, {edit, b, 0}, {wipe, a, 0}, {g.either(wipe, powerOff), b, 0}}
	if g.IntN(3) == 0 {
		return append(steps, step{recovery, c, 0}, step{edit, c, 0}, step{boot, a, 0}, step{join, a, c}, step{boot, b, 0})
	}
	return append(steps, []step{{g.either(wipe, powerOff), c, 0}, {boot, a, 0}, {restore, a, 0}, {edit, a, 0}, {boot, b, 0}, {boot, c, 0}}...)
}

func (g *generator) replaceHost(a, b, c int) []step {
	return []step{
		{snapshot, g.oneOf(a, c), 0}, {edit, c, 0}, {g.either(powerOff, cutOff, wipe), c, 0}, {remove, c, a}, {edit, b, 0},
		{revert, g.oneOf(a, c), 0}, {boot, a, 0}, {boot, c, 0}, {reconnect, c, 0}, {join, c, b},
	}
}

func (g *generator) retireHost(a, b, _ int) []step {
	return []step{{edit, a, 0}, {edit, b, 0}, {g.either(leave, purge, purge), a, 0}, {edit, b, 0}, {join, a, b}}
}

func (g *generator) restoreRecreated(_, _, _ int) []step {
	steps := []step{{backUp, 1, 0}, {recreate, 2, 0}, {edit, 2, 0}, {wipe, 1, 0}}
	for host := 3; host <= g.hosts; host++ {
		steps = append(steps, step{powerOff, host, 0})
	}
	return append(steps, step{boot, 1, 0}, step{restore, 1, 0}, step{kind: settle})
}

// twoOfThree removes one of three hosts, which leaves a single etcd member, and then loses a host. The recovery must be
// refused if the lost host was not that member.
func (g *generator) twoOfThree(a, b, c int) []step {
	return []step{{powerOff, c, 0}, {remove, c, a}, {kind: settle}, {edit, b, 0}, {g.either(powerOff, wipe), a, 0}, {recovery, b, 0}, {edit, b, 0}}
}

// The following episodes are for two hosts, of which the first is the etcd member at the start.

func (g *generator) memberIsLost(a, _, _ int) []step {
	return []step{{edit, a, 0}, {wipe, 1, 0}, {recovery, 2, 0}, {edit, 2, 0}, {boot, 1, 0}, {join, 1, 2}}
}

func (g *generator) memberIsAway(_, _, _ int) []step {
	if g.IntN(2) == 0 {
		return []step{{cutOff, 1, 0}, {edit, 1, 0}, {recovery, 2, 0}, {edit, 2, 0}, {g.either(recreate, edit), 2, 0}, {reconnect, 1, 0}}
	}
	return []step{{powerOff, 2, 0}, {edit, 1, 0}, {powerOff, 1, 0}, {boot, 2, 0}, {recovery, 2, 0}, {edit, 2, 0}, {boot, 1, 0}}
}

func (g *generator) memberIsReverted(a, b, _ int) []step {
	return []step{{snapshot, 1, 0}, {edit, a, 0}, {recreate, b, 0}, {revert, 1, 0}, {g.either(recovery, restart), 2, 0}, {boot, 1, 0}, {edit, b, 0}}
}
