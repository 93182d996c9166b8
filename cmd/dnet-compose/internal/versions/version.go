package versions

import (
	"bytes"
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
)

// Version is all that is needed to deploy a service again.
type Version struct {
	// ID names the tag that keeps the version's image. Sum is a checksum of its definition and image, without its
	// scale and its files.
	ID  string `json:"id"`
	Sum string `json:"sum"`
	// Deployed and Commit describe the deployment that introduced the version.
	Deployed time.Time `json:"deployed"`
	Commit   string    `json:"commit,omitempty"`

	Private
	// Image is the image on the service's first host. Images holds the image of each architecture. It is empty in a
	// version that 0.8.0 recorded.
	Image  images.Fingerprint        `json:"image"`
	Images map[string]images.Version `json:"images,omitempty"`
	Traits

	// Replicas identifies the containers that run the version, or have run it last, by the ID of their host. These
	// hosts keep its image and its files.
	Replicas map[string][]string `json:"replicas"`
	// HasWorked is true once a command has found the version running and healthy. It only matters for a service that is
	// stopped when a change begins, and whose health therefore cannot be seen.
	HasWorked bool `json:"has_worked,omitempty"`
	// IsRestored is true if a rollback has deployed the version.
	IsRestored bool `json:"is_restored,omitempty"`
}

// Private holds the parts of a version that may contain a password. Only the service's own hosts store them.
type Private struct {
	Definition Definition `json:"definition,omitempty"`
	// Configs holds the top-level definitions of the service's configs, by name.
	Configs map[string]json.RawMessage `json:"configs,omitempty"`
}

// Traits are the facts about a version on which a rollback depends.
type Traits struct {
	IsJob bool `json:"is_job,omitempty"`
	// IsBuilt is true if the project has built the image. It is false in the records of 0.11.0 and before.
	IsBuilt bool `json:"is_built,omitempty"`
	// HasData is true if the service writes data that a version may convert. HasOnlyPlainData is true if it writes data, but the user
	// has declared all of it as ordinary files.
	HasData          bool `json:"has_data,omitempty"`
	HasOnlyPlainData bool `json:"has_only_plain_data,omitempty"`
	// Writable describes each mount to which the service can write.
	Writable []string `json:"writable,omitempty"`
	Ports    []Port   `json:"ports,omitempty"`
	Mounts   []Mount  `json:"mounts,omitempty"`
}

// Port is a published port. An empty address stands for all addresses.
type Port struct {
	Address   string `json:"address,omitempty"`
	Published string `json:"published"`
	Protocol  string `json:"protocol"`
}

// Mount is a mount whose files are rolled back with the service.
type Mount struct {
	Root    string `json:"root"`
	Target  string `json:"target"`
	SELinux string `json:"selinux,omitempty"`
	// Sum is a checksum of its files.
	Sum string `json:"sum"`
}

// NewVersion returns the version of a service in a rendered project. replicaImages lists the image of each of its hosts,
// and must not be empty.
func (r *Record) NewVersion(model Model, service string, replicaImages []*images.Image, traits Traits) *Version {
	version := &Version{
		Private: model.describe(service, replicaImages[0]),
		Image:   replicaImages[0].Fingerprint(),
		Images:  map[string]images.Version{},
		Traits:  traits,
	}

	name := decodeKey[string](version.Definition, "image")
	for _, image := range slices.Backward(replicaImages) {
		version.Images[image.Architecture] = image.Version(name)
	}

	version.Sum = r.sumDefinition(version)
	if current := r.Of(service).Current; version.isRespellingOf(current) {
		version.Sum = current.Sum
	}

	return r.WithMounts(version, traits.Mounts)
}

// isRespellingOf reports whether the version differs from another at most in how Compose has printed it. other may be nil.
func (v *Version) isRespellingOf(other *Version) bool {
	if other == nil || !other.IsComplete() || v.Image != other.Image {
		return false
	}

	return v.Definition.IsEquivalent(other.Definition) && bytes.Equal(normalize(v.Configs), normalize(other.Configs))
}

// sumDefinition returns the value for Version.Sum.
func (r *Record) sumDefinition(v *Version) string {
	configs := Definition{} // not nil, to match a stored version without configs
	maps.Copy(configs, v.Configs)

	return r.sum(encode(v.Definition.withoutScale()), encode(configs), encode(v.Image))
}

// WithMounts returns a copy of a version with other mounted files, and no replicas yet.
func (r *Record) WithMounts(v *Version, mounts []Mount) *Version {
	next := *v
	next.ID = r.sum(encode(v.Sum), encode(mounts))
	next.Mounts = mounts
	next.Replicas = nil
	next.HasWorked = false

	return &next
}

// WithSumsOf returns the version's mounts, each with the checksum of the mount in others that uses the same source.
func (v *Version) WithSumsOf(others []Mount) []Mount {
	mounts := slices.Clone(v.Mounts)
	for i, m := range mounts {
		if j := slices.IndexFunc(others, func(other Mount) bool { return other.Root == m.Root }); j >= 0 {
			mounts[i].Sum = others[j].Sum
		}
	}

	return mounts
}

// Restored returns the version as a rollback deploys it, without replicas yet.
func (v *Version) Restored() *Version {
	next := *v
	next.Replicas = nil
	next.IsRestored = true

	return &next
}

// Equal reports whether a rollback from one version to the other would restore nothing. other may be nil.
func (v *Version) Equal(other *Version) bool {
	return v.hasDefinitionOf(other) && slices.Equal(v.Mounts, other.Mounts)
}

// hasDefinitionOf reports whether two versions differ at most in their files and their scale. other may be nil.
func (v *Version) hasDefinitionOf(other *Version) bool { return other != nil && v.Sum == other.Sum }

// IsComplete reports whether the version includes its definition, which only its own hosts store.
func (v *Version) IsComplete() bool { return len(v.Definition) > 0 }

// RunsOn reports whether some containers on a host are among the version's replicas. The version may be nil.
func (v *Version) RunsOn(hostID string, fingerprints []string) bool {
	return v != nil && len(fingerprints) > 0 && !hasOthers(fingerprints, v.Replicas[hostID])
}

// Origin describes the deployment that introduced the version.
func (v *Version) Origin() Deployment { return Deployment{Time: v.Deployed, Commit: v.Commit} }

// PinName returns the name under which the hosts keep the files of a mount. Versions with the same files share it.
func (r *Record) PinName(m Mount) string { return r.sum(encode(m.Root), encode(m.Sum)) }

// sum returns a short HMAC of some values, keyed with the record's random ID. The result appears in tags and paths,
// where a plain checksum would let others test guesses of the secrets in the values.
func (r *Record) sum(parts ...json.RawMessage) string {
	sum := hmac.New(sha256.New, []byte(r.ID))
	sum.Write(encode(parts))

	return fmt.Sprintf("%.8x", sum.Sum(nil))
}

var notInRepository = regexp.MustCompile(`[^a-z0-9]+`)

// KeptRepository returns the repository whose tags hold a project's images for a rollback.
func KeptRepository(project string) string {
	readableName := notInRepository.ReplaceAllString(fmt.Sprintf("%.100s-", project), "-")
	checksum := sha256.Sum256([]byte(project)) // it tells apart names that differ only in punctuation

	return fmt.Sprintf("%s%s%x", images.KeptPrefix, readableName, checksum[:3])
}

// KeptTag returns the tag under which hosts keep the version's image for a rollback.
func (v *Version) KeptTag(project, service string) string {
	return fmt.Sprintf("%s:%s-%.100s", KeptRepository(project), v.ID, service)
}

// RunsSameProgram reports whether two versions have the same image, command, entrypoint and environment.
func (v *Version) RunsSameProgram(other *Version) bool {
	differs := func(key string) bool { return !bytes.Equal(encode(v.Definition[key]), encode(other.Definition[key])) }

	return v.Image == other.Image && !slices.ContainsFunc([]string{"command", "entrypoint", "environment"}, differs)
}

// MayConvertDataOf reports whether a version with these traits may convert data that an older one needs. A declaration of plain data
// also applies to earlier versions.
func (t Traits) MayConvertDataOf(older Traits) bool {
	return t.HasData || (older.HasData && !t.HasOnlyPlainData)
}

// CheckReturn returns an error if a rollback to older traits would change a writable mount, or open a port wider.
func (t Traits) CheckReturn(older Traits) error {
	for _, mount := range slices.Concat(t.Writable, older.Writable) {
		if slices.Contains(t.Writable, mount) != slices.Contains(older.Writable, mount) {
			return fmt.Errorf("that would change its writable mount %s", mount)
		}
	}

	for _, port := range older.Ports {
		if !slices.ContainsFunc(t.Ports, port.isCoveredBy) {
			// Published is empty if Docker picks the port, which the message shows as port 0.
			return fmt.Errorf("that would open port %s/%s on %s",
				cmp.Or(port.Published, "0"), port.Protocol, cmp.Or(port.Address, "all addresses"))
		}
	}

	return nil
}

// isCoveredBy reports whether other publishes the same port and protocol on at least the addresses that p does.
func (p Port) isCoveredBy(other Port) bool {
	isIPv4 := p.Address != "" && !strings.Contains(p.Address, ":")
	coversAddress := other.Address == "" || other.Address == p.Address || (other.Address == "0.0.0.0" && isIPv4)

	return coversAddress && other.Published == p.Published && other.Protocol == p.Protocol
}
