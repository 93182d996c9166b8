// Package images compares, copies and removes the images of Docker hosts, and defines the records that dnet compose
// keeps of them. Package imageplan decides which image a service gets.
package images

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
	"time"
)

// Image is an image, as in docker inspect.
type Image struct {
	ID, Architecture, Created string
	RepoTags, RepoDigests     []string
	Size                      int64
	RootFS                    struct{ Layers []string }
	Config                    Config
	Metadata                  struct{ LastTagTime time.Time }
	GraphDriver               struct{ Name string }
	// Descriptor and Manifests are set only by containerd's image store.
	Descriptor *Descriptor
	Manifests  []Manifest
	// Identity is set by containerd's image store from Docker 29.2 on. Pull also lists the repositories to which the
	// image was pushed. An image that was loaded has neither list.
	Identity struct{ Build, Pull []struct{} }
}

// Descriptor identifies a blob, such as an index, a manifest or a layer.
type Descriptor struct {
	MediaType string `json:"mediaType"`
	Digest    string `json:"digest"`
	Size      int64  `json:"size"`
}

// kindImage is the kind of a manifest that is not an attestation.
const kindImage = "image"

// Manifest is the part of an image for one platform, or an attestation.
type Manifest struct {
	ID, Kind string
	// Available is true if the host stores all of its blobs.
	Available bool
}

// Config holds the settings that an image gives its containers. Its JSON omits empty values, as only some versions of Docker list
// them. Stored fingerprints depend on that JSON, so it must not change.
type Config struct {
	Env, Cmd, Entrypoint, Shell  []string `json:",omitempty"`
	User, WorkingDir, StopSignal string
	Labels                       map[string]string   `json:",omitempty"`
	Volumes, ExposedPorts        map[string]struct{} `json:",omitempty"`
	Healthcheck                  struct {
		Test                                          []string `json:",omitempty"`
		Interval, Timeout, StartPeriod, StartInterval time.Duration
		Retries                                       int
	}
}

// Fingerprint identifies an image on every host. An ID cannot, because Docker's two image stores give one image
// different IDs.
type Fingerprint string

// Fingerprint returns the image's fingerprint, or "" if the image is nil.
func (i *Image) Fingerprint() Fingerprint {
	if i == nil {
		return ""
	}

	// Config is included, because BuildKit keeps the layers and the time if only a setting has changed.
	text, _ := json.Marshal(struct { // it has only strings and numbers
		Architecture, Created string
		Layers                []string `json:",omitempty"`
		Config                Config
	}{
		Architecture: i.Architecture,
		Created:      i.CreatedAt().Format(time.RFC3339Nano),
		Layers:       i.RootFS.Layers,
		Config:       i.Config,
	})
	sum := sha256.Sum256(text)

	return Fingerprint(hex.EncodeToString(sum[:]))
}

// Same reports whether two images exist and are equal.
func (i *Image) Same(other *Image) bool {
	return i != nil && i.Fingerprint() == other.Fingerprint()
}

// CreatedAt returns the date of the build in UTC, or the zero time if the image has none.
func (i *Image) CreatedAt() time.Time {
	created, _ := time.Parse(time.RFC3339Nano, i.Created)
	return created.UTC()
}

// HasID reports whether an ID is that of the image or of one of its manifests. In containerd's store, a rebuild that
// changes nothing gives the image a new ID, but keeps its manifest.
func (i *Image) HasID(id string) bool {
	return i != nil && (i.ID == id || slices.ContainsFunc(i.Manifests, func(m Manifest) bool { return m.ID == id }))
}

// IsBuilt reports whether the host says that it has built the image, and has neither pulled nor pushed it.
func (i *Image) IsBuilt() bool {
	return i != nil && len(i.Identity.Build) > 0 && len(i.Identity.Pull) == 0
}

// IsKnownPulled reports whether the host knows that the image is from a registry, or has been pushed to one.
func (i *Image) IsKnownPulled() bool {
	return len(i.Identity.Pull) > 0 || (len(i.RepoDigests) > 0 && i.Descriptor == nil)
}

// MayBePulled reports whether the image may be from a registry. In Docker's classic store, such an image has
// RepoDigests. In containerd's store, which sets Descriptor, every image counts unless it is known to be built.
func (i *Image) MayBePulled() bool {
	return i != nil && !i.IsBuilt() && (len(i.RepoDigests) > 0 || i.Descriptor != nil)
}

// isComplete reports whether the host stores all of the image's layers. containerd's store accepts an image without them.
func (i *Image) isComplete() bool {
	if len(i.Manifests) == 0 { // as in Docker's classic store, whose images are always complete
		return true
	}

	return slices.ContainsFunc(i.Manifests, func(m Manifest) bool {
		return m.Kind == kindImage && m.Available
	})
}
