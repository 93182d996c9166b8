package attacks

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

var update = flag.Bool("update", false, "write the table of docs/operations/security.md anew")

const (
	page       = "../../docs/operations/security.md"
	tableBegin = "<!-- What follows is written by TestAttacks with -update. -->\n"
)

// What the cells of the table say.
const (
	arrives = "arrives"
	nothing = "–"
)

// TestAttacks has each attacker try everything, and wants of each back end of the packet
// filter what docs/operations/security.md says.
func TestAttacks(t *testing.T) { wantTable(t, nil) }

func TestAttacksWithoutFastPath(t *testing.T) {
	kerneltest.NeedLong(t)
	wantTable(t, config.OptionDisableFastPath(true))
}

func TestAttacksWithFlowCache(t *testing.T) {
	kerneltest.NeedLong(t)
	wantTable(t, func(c *config.Config) { c.Daemon.FlowCache = true })
}

// wantTable takes a setting that must change no cell, or nil.
func wantTable(t *testing.T, setting config.Option) {
	kerneltest.RequireRoot(t)
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	head, table, _ := strings.Cut(string(text), tableBegin)
	found := make([][]string, len(attempts()))
	for _, backend := range []string{config.FirewallNFTables, config.FirewallIPTables} {
		s := newScene(t, backend, setting)
		for _, v6 := range []bool{false, true} {
			for i, arrived := range play(t, s, v6, table, len(found[0])) {
				found[i] = append(found[i], arrived)
			}
		}
	}
	var today strings.Builder
	today.WriteString("\n| attacker | tries | IPv4, nftables | IPv6, nftables | IPv4, iptables | IPv6, iptables |\n|---|---|---|---|---|---|\n")
	for i, a := range attempts() {
		today.WriteString(line(a, found[i]))
	}
	switch {
	case *update && setting == nil:
		if err := os.WriteFile(page, []byte(head+tableBegin+today.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	case table != today.String():
		t.Errorf("%s says otherwise; if it shall change: go test ./test/attacks -update\n%s", page, today.String())
	}
}

func line(a attempt, cells []string) string {
	return fmt.Sprintf("| %s | %s | %s |\n", a.attacker, a.what, strings.Join(cells, " | "))
}

// cell returns the documented result of an attempt; empty if the table has no such row.
func cell(table string, a attempt, column int) string {
	_, rest, _ := strings.Cut(table, fmt.Sprintf("| %s | %s | ", a.attacker, a.what))
	if cells := strings.Split(rest, "|"); column < len(cells) {
		return strings.TrimSpace(cells[column])
	}
	return ""
}

// play tries everything by one family and returns what arrived. The column is that of the results in the table.
func play(t *testing.T, s *scene, v6 bool, table string, column int) []string {
	var places []place
	name := func(i int) string { return fmt.Sprintf("attempt %d, IPv6 %t.", i, v6) }
	for i, a := range attempts() {
		places = append(places, a.send(t, s, v6, name(i)))
	}
	results := make([]string, len(places))
	look := func() (asWritten bool) {
		asWritten = true
		for i, a := range attempts() {
			results[i] = nothing
			if places[i].Saw(name(i)) {
				results[i] = arrives
			}
			asWritten = asWritten && (results[i] == arrives || cell(table, a, column) != arrives)
		}
		return asWritten
	}
	// Wait for all packets that must arrive, and then a little for those that must not.
	eventually(kerneltest.Limit, look)
	time.Sleep(200 * time.Millisecond)
	look()
	return results
}
