package plan

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

// Data is a volume or a path that moves. One of its fields is set.
type Data struct {
	Volume *survey.Volume
	Path   string
}

// String describes the data for a message.
func (d Data) String() string {
	if d.Volume != nil {
		return "volume " + d.Volume.Name
	}

	return strconv.Quote(d.Path)
}

// Source returns the path of the data on its old host.
func (d Data) Source() string {
	if d.Volume != nil {
		return d.Volume.Mountpoint
	}

	return d.Path
}

// Placeholder is a container that never runs. Compose gives a new container the anonymous volumes of the container
// that it replaces, and has no other way to name them.
type Placeholder struct {
	Name, Image string
	Labels      map[string]string
	Mounts      []survey.Mount
}

// MoveData stops services, and copies their data to their new host. The move is complete when the record says so. Until
// then the originals are live, and a plain "up" refuses.
type MoveData struct {
	// Left is like Remove.Left.
	Left         []string
	From, To     string
	Services     []string
	Data         []Data
	Placeholders []Placeholder

	// Uses says which service has which data.
	Uses []DataUse
	// Replaceable lists the sources of the data whose copy on the new host may be set aside.
	Replaceable []string
	// Leftovers are the containers that the services still have on the new host, with another copy of their data.
	Leftovers []survey.Container
	// KeepOld and KeepNew are the commands that go on with the data of the old host and of the new host, in case the
	// new one has a copy that is not replaceable. KeepOld is empty if something else uses that copy.
	KeepOld, KeepNew string
}

// DataUse is a volume or path that a service takes along.
type DataUse struct {
	Service  string
	Location versions.Location
	// Source is the path of the data on the old host.
	Source     string
	IsReadOnly bool
}

// UsesOf returns the uses of some data, and of the paths inside it.
func (a MoveData) UsesOf(data Data) []DataUse {
	return lists.Filter(a.Uses, func(use DataUse) bool { return mounted.Below(use.Source, data.Source()) })
}

// Brings reports whether the move copies some data to the new host.
func (a MoveData) Brings(location versions.Location) bool {
	return slices.ContainsFunc(a.Uses, func(use DataUse) bool { return use.Location == location })
}

// CheckMove makes sure that both hosts can copy the data, and that the new host has room for it.
type CheckMove struct{ Move MoveData }

// Describe implements Action.
func (a MoveData) Describe() (string, []string) {
	phrases := phrase("stop %s", joinWithSpaces(a.Services))
	for _, data := range a.Data {
		phrases = append(phrases, fmt.Sprintf("copy %s to %s, and keep the original", data, a.To))
		if slices.Contains(a.Replaceable, data.Source()) {
			phrases = append(phrases, fmt.Sprintf("set aside the copy of %s that %s has now", data, a.To))
		}
	}
	for _, c := range a.Leftovers {
		phrases = append(phrases, fmt.Sprintf("remove container %s on %s", c.Name(), a.To))
	}

	return a.From, phrases
}

// Disrupts implements Disruptive.
func (a MoveData) Disrupts() []string { return a.Services }

// Describe implements Action.
func (a CheckMove) Describe() (string, []string) { return a.Move.From, nil }

// AddData adds a volume or a path to the move, unless a directory of the move contains it. It drops the entries that
// the new one contains.
func (a *MoveData) AddData(added Data) {
	if slices.ContainsFunc(a.Data, func(other Data) bool { return mounted.Below(added.Source(), other.Source()) }) {
		return
	}

	a.Data = lists.Filter(a.Data, func(other Data) bool { return !mounted.Below(other.Source(), added.Source()) })
	a.Data = append(a.Data, added)
}
