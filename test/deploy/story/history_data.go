package story

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// dataVolume is the volume of the database.
const dataVolume = Name + "_data"

var (
	// advisedUp matches the arguments of a printed "up".
	advisedUp = regexp.MustCompile(`(?m)dnet compose \S+ up( .*)?$`)
	// advisedLater matches the advice for after the return of a host that is off, or after a restore.
	advisedLater = regexp.MustCompile(`when it is back, run: .*|restore your backup.*\n\d\. .*`)
	// advisedFlag matches a flag that a refusal says to add.
	advisedFlag = regexp.MustCompile(`add (--leave-data db)`)
	// advisedRemoval matches advice to delete a copy of the data, which no message may give.
	advisedRemoval = regexp.MustCompile(`(host\d) already has volume .*\bremove\b`)
)

// database is what a history knows of the service db.
type database struct {
	// home is its host in compose.hosts.
	home string
	// rows has all rows that it has written, except those that were only on a reinstalled host. lastRow is the one that
	// it must have when it starts.
	rows    []string
	lastRow string
}

// writeRow has the running database write a row.
func (h *history) writeRow() {
	h.observe()
	h.lastRow = fmt.Sprint("r", h.next())
	h.rows = append(h.rows, h.lastRow)
	h.operator.SetVolume(h.home, dataVolume, strings.TrimSpace(h.state[h.home].Volumes[dataVolume])+" "+h.lastRow)
}

// hasRow reports whether any volume of any host has a row.
func (h *history) hasRow(row string) bool {
	for _, host := range h.state {
		for _, content := range host.Volumes {
			if slices.Contains(strings.Fields(content), row) {
				return true
			}
		}
	}

	return false
}

// checkData checks the data after a command with some arguments.
func (h *history) checkData(words []string) {
	for _, row := range h.rows {
		if !h.hasRow(row) {
			h.fatalf("row %s is lost", row)
		}
	}

	hasChosenCopy := slices.ContainsFunc(words, func(word string) bool { return word == "--leave-data" || strings.HasPrefix(word, "db=") })
	for name, host := range h.state {
		hasStarted := name != h.off && slices.ContainsFunc(host.Events, func(e Event) bool { return e.Service == "db" && e.Start })
		if hasStarted && !hasChosenCopy && h.lastRow != "" && !h.hasLastRow(name) {
			h.fatalf("the database starts on %s with %q, without its last row %s", name, host.Volumes[dataVolume], h.lastRow)
		}
	}
}

// chooseAdvice returns the arguments of "up" for one of the things that a refusal advises, and follows any advice to
// remove a volume.
func (h *history) chooseAdvice(refusal string, words []string) []string {
	if match := advisedRemoval.FindStringSubmatch(refusal); match != nil {
		h.notef("the user removes the volume on %s", match[1])
		h.operator.SetVolume(match[1], dataVolume, "")
		return words
	}

	var choices [][]string
	for _, match := range advisedUp.FindAllStringSubmatch(advisedLater.ReplaceAllString(refusal, ""), -1) {
		choices = append(choices, strings.Fields(strings.ReplaceAll(match[1], "'", "")))
	}
	if match := advisedFlag.FindStringSubmatch(refusal); match != nil && (len(choices) == 0 || h.oneIn(4)) {
		return slices.Concat(words, strings.Fields(match[1]))
	}
	if len(choices) == 0 {
		h.fatalf("up fails without advice")
	}

	return choices[h.random.IntN(len(choices))]
}

// deployByAdvice runs "up", and then what each refusal advises, until the project runs. It disturbs some commands, and
// after a disturbed move may put the database back on its former host.
func (h *history) deployByAdvice(former string, words ...string) {
	const maxCommands = 6

	h.write()
	for range maxCommands {
		isMove := slices.Contains(words, "--move-data")
		if isMove && h.oneIn(2) {
			fault := Fault{Kind: []FaultKind{Interrupt, Kill, Kill, Fail}[h.random.IntN(4)], After: h.random.Float64()}
			h.run(fault, "up", slices.Concat([]string{"--yes"}, words)...)

			if former != "" && !slices.Contains(words, "db="+former) && h.oneIn(2) {
				h.tally["moves taken back"]++
				h.home = former
				h.deployByAdvice("")
				return
			}
		}

		output, ok := h.run(Fault{}, "up", slices.Concat([]string{"--yes"}, words)...)
		if ok {
			h.writeRow()
			h.wayBack = nil
			return
		}
		words = h.chooseAdvice(output, words)
	}

	h.fatalf("the advice leads nowhere")
}

// removeContainers may remove the database's container, by down or by rm.
func (h *history) removeContainers() {
	switch h.random.IntN(3) {
	case 0:
		h.run(Fault{}, "down")
		h.tally["down"]++
	case 1:
		h.run(Fault{}, "stop", "db")
		h.run(Fault{}, "rm", "--force", "db")
		h.tally["rm"]++
	}
}

// chooseOtherHome assigns the database to another host, and returns the former one.
func (h *history) chooseOtherHome() (former string) {
	former = h.home
	others := slices.DeleteFunc(Hosts(), func(host string) bool { return host == former })
	h.home = others[h.random.IntN(len(others))]

	return former
}

func (h *history) moveDatabase() {
	h.removeContainers()
	h.deployByAdvice(h.chooseOtherHome())

	h.removeContainers()
	h.deployByAdvice("")
}

// reinstallHome wipes the database's host. The user may then assign the database to another.
func (h *history) reinstallHome() {
	if h.home == Hosts()[0] {
		h.moveDatabase()
		return
	}

	h.operator.Reinstall(h.home)
	h.observe()
	h.rows = slices.DeleteFunc(h.rows, func(row string) bool { return !h.hasRow(row) })

	if h.oneIn(2) {
		h.chooseOtherHome()
	}
	h.deployByAdvice("")
	h.deployByAdvice("") // the advice may have been to start only the database
}

// loseHome cuts the power of the database's host, and starts the database elsewhere. The host then returns.
func (h *history) loseHome() {
	if h.home == Hosts()[0] {
		h.moveDatabase()
		return
	}

	if h.oneIn(2) {
		h.removeContainers()
	}
	h.observe()
	h.off = h.chooseOtherHome()
	h.site.Power(h.off, false)
	if h.oneIn(2) {
		h.deployByAdvice("", "--without", h.off)
	} else {
		h.deployByAdvice("") // the refusal must advise that flag
	}

	h.site.Power(h.off, true)
	if h.oneIn(3) {
		h.home = h.off
	}
	h.off = ""
	h.deployByAdvice("")
}
