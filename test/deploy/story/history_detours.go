package story

import (
	"slices"
	"strings"
)

// This file has the events in which a command finds the data under another name than the record has, or not at all.

// Detours is an Operator that can also leave the usual way of deploying. A history has these events only with such an operator.
type Detours interface {
	// RunFromOtherDirectory is Run after the project's directory has been moved on the first host. It then moves it back.
	RunFromOtherDirectory(verb string, words ...string) (output string, ok bool)
	// UseOtherLogin has the next commands run under a login without sudo, which has its own record, or under the usual one.
	UseOtherLogin(isOther bool)
	// RunTask runs a service with "run", and returns the host of its container, or "" if the command has failed.
	RunTask(service string) (output, host string)
	// Snapshot saves a host's disk. revert returns the host to that state, and boots it.
	Snapshot(host string) (revert func())
	// StartPlainly has Docker Compose alone start a service on the first host.
	StartPlainly(service string)
}

// addDetours adds the events of this file.
func (h *history) addDetours(choices map[string]func()) {
	if h.detours == nil {
		return
	}

	choices["other directory"] = h.deployFromOtherDirectory
	choices["other login"] = h.deployAsOtherLogin
	choices["task"] = h.runBackup
	choices["start"] = h.startOnRevertedHost
	choices["snapshot"] = h.revertHome
	choices["plain Compose"] = h.returnToPlainCompose
}

// deployFromOtherDirectory adds a service whose data is in the project's directory on the second host, and then deploys
// from another directory.
func (h *history) deployFromOtherDirectory() {
	h.hasUploads = true
	h.site.Write(Hosts()[1], "uploads/file", "upload")
	h.mustDeploy("--leave-data", "uploads") // the host may have lost the uploads of an earlier event
	if h.oneIn(2) {
		h.run(Fault{}, "down")
	}

	output, ok := h.detours.RunFromOtherDirectory("up", "--yes")
	h.notef("up from another directory: %t\n\t%s", ok, output)
	if ok || !strings.Contains(output, `uploads" on `+Hosts()[1]) {
		h.fatalf("up from another directory does not stop at the uploads on %s", Hosts()[1])
	}

	h.hasUploads = false
	h.mustDeploy("--remove-orphans")
	h.wayBack = nil
}

// deployAsOtherLogin has a login whose record has missed a move put the database back on its former host.
func (h *history) deployAsOtherLogin() {
	runAsOther := func() {
		h.detours.UseOtherLogin(true)
		defer h.detours.UseOtherLogin(false)

		h.write()
		h.run(Fault{}, "up", "--yes")
	}

	runAsOther()
	former := h.chooseOtherHome()
	h.deployByAdvice("")
	h.run(Fault{}, "down")

	current := h.home
	h.home = former
	runAsOther()

	h.home = current
	h.deployByAdvice("")
}

// runBackup runs a task that compose.hosts does not name, perhaps after a move.
func (h *history) runBackup() {
	if h.oneIn(2) {
		h.moveDatabase()
	}
	if h.oneIn(3) {
		h.run(Fault{}, "down")
	}

	output, host := h.detours.RunTask("backup")
	h.notef("run backup: on %q\n\t%s", host, output)
	h.observe()
	if !h.hasLastRow(host) {
		h.fatalf("the backup does not get the last row %s", h.lastRow)
	}

	h.deployByAdvice("")
}

// startOnRevertedHost moves the database, returns its former host to a snapshot with the old container, and starts that.
func (h *history) startOnRevertedHost() {
	h.run(Fault{}, "stop", "db")
	revert := h.detours.Snapshot(h.home)

	former := h.chooseOtherHome()
	h.deployByAdvice("")
	h.revert(revert)

	current := h.home
	h.home = former
	h.write()
	h.run(Fault{}, []string{"start", "restart"}[h.random.IntN(2)], "db")

	h.home = current
	h.deployByAdvice("")
}

// revertHome moves the database, and then returns its new host to a snapshot from before the move.
func (h *history) revertHome() {
	h.chooseOtherHome()
	revert := h.detours.Snapshot(h.home)
	h.deployByAdvice("")

	h.revert(revert)
	h.deployByAdvice("")
	h.deployByAdvice("") // the advice may have been to start only the database
}

// revert returns a host to a snapshot, which loses the rows that only that host has had since.
func (h *history) revert(revert func()) {
	revert()
	h.notef("the host returns to its snapshot")
	h.observe()
	h.rows = slices.DeleteFunc(h.rows, func(row string) bool { return !h.hasRow(row) })
}

// returnToPlainCompose takes the project down, and has Docker Compose start the database on the first host.
func (h *history) returnToPlainCompose() {
	output, _ := h.run(Fault{}, "down")

	first := Hosts()[0]
	if !h.hasLastRow(first) && !strings.Contains(output, "stays on "+h.home) {
		h.fatalf("down does not say that the data is on %s", h.home)
	}

	h.detours.StartPlainly("db")
	h.notef("plain Compose starts the database on %s", first)
	if h.oneIn(2) {
		h.home = first
	}
	h.deployByAdvice("")
}

func (h *history) hasLastRow(host string) bool {
	return slices.Contains(strings.Fields(h.state[host].Volumes[dataVolume]), h.lastRow)
}
