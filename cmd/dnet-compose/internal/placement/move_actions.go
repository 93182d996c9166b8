package placement

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

// placeholderHash is the checksum of the settings of a container that only passes anonymous volumes on to Compose.
const placeholderHash = "dnet-placeholder"

// movingSuffix matches the end of the name of a container that MoveData has stopped. It has the restart policy and the
// retry count, which Docker has had to forget.
var movingSuffix = regexp.MustCompile(`-moving-(no|always|unless-stopped|on-failure)-(\d+)$`)

// anonymousName matches the name that Docker gives an anonymous volume.
var anonymousName = regexp.MustCompile(`^[0-9a-f]{64}$`)

// IsPlaceholder reports whether a container only holds the anonymous volumes of an unfinished move.
func (c Container) IsPlaceholder() bool { return c.Hash() == placeholderHash }

// RestartPolicy is a container's restart policy, as in docker inspect.
type RestartPolicy struct {
	Name              string
	MaximumRetryCount int
}

// MovingName returns the name of a container while its restart policy is suspended.
func MovingName(name string, policy RestartPolicy) string {
	return fmt.Sprintf("%s-moving-%s-%d", name, cmp.Or(policy.Name, "no"), policy.MaximumRetryCount)
}

// ParseMovingName returns the policy in a result of MovingName, and whether the name is one.
func ParseMovingName(name string) (RestartPolicy, bool) {
	match := movingSuffix.FindStringSubmatch(name)
	if match == nil {
		return RestartPolicy{}, false
	}

	retries, _ := strconv.Atoi(match[2]) // it has only digits

	return RestartPolicy{Name: match[1], MaximumRetryCount: retries}, true
}

// TrimMovingName undoes MovingName.
func TrimMovingName(name string) string { return movingSuffix.ReplaceAllString(name, "") }

// Data is a volume or a path that moves. One of its fields is set.
type Data struct {
	Volume *Volume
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
	Mounts      []Mount
}

// MoveData stops services, and copies their data to their new host. The move is complete when the record says so. Until
// then the originals are live, and a plain "up" refuses.
type MoveData struct {
	From, To     string
	Services     []string
	Data         []Data
	Placeholders []Placeholder

	// Uses says which service has which data.
	Uses []DataUse
	// Replaceable lists the sources of the data whose copy on the new host may be set aside.
	Replaceable []string
	// Leftovers are the containers that the services still have on the new host, with another copy of their data.
	Leftovers []Container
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
	return filter(a.Uses, func(use DataUse) bool { return mounted.Below(use.Source, data.Source()) })
}

func (a MoveData) brings(location versions.Location) bool {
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
