package versions

import (
	"bytes"
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
)

// Version is all that is needed to deploy a service again.
type Version struct {
	// ID is a checksum of the parts that a rollback restores.
	ID       string    `json:"id"`
	Deployed time.Time `json:"deployed"`

	Definition Definition `json:"definition"`
	// Configs has the top-level definitions of the service's configs, by name.
	Configs map[string]json.RawMessage `json:"configs,omitempty"`
	Image   images.Fingerprint         `json:"image"`
	Traits

	// Replicas identifies the containers that have run the version, by the ID of their host. These hosts keep its
	// image and its files.
	Replicas map[string][]string `json:"replicas"`
}

// Traits are the facts about a version on which a rollback depends.
type Traits struct {
	IsJob   bool `json:"is_job,omitempty"`
	HasData bool `json:"has_data,omitempty"`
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

// Mount is a read-only mount whose files go back with the service.
type Mount struct {
	Root    string `json:"root"`
	Target  string `json:"target"`
	SELinux string `json:"selinux,omitempty"`
	// Sum is a checksum of its files.
	Sum string `json:"sum"`
}

// NewVersion returns the version of a service in a rendered project.
func (r *Record) NewVersion(model Model, service string, image images.Fingerprint, traits Traits) *Version {
	version := &Version{
		Definition: model.Services[service].restorablePart(),
		Configs:    map[string]json.RawMessage{},
		Image:      image,
		Traits:     traits,
		Replicas:   map[string][]string{},
	}
	for _, config := range decodeKey[[]Definition](version.Definition, "configs") {
		name := decodeKey[string](config, "source")
		version.Configs[name] = model.Configs[name]
	}

	version.ID = r.sum(encode(version.Definition), encode(version.Configs), encode(image), encode(traits.Mounts))
	version.Deployed = time.Now()

	return version
}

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

// MayHaveConvertedData reports whether this version may have migrated the service's data to a format that an older
// version cannot read: the service has data, and its image, command, entrypoint or environment has changed.
func (v *Version) MayHaveConvertedData(older *Version) bool {
	differs := func(key string) bool { return !bytes.Equal(encode(v.Definition[key]), encode(older.Definition[key])) }
	runsOtherProgram := v.Image != older.Image || differs("command") || differs("entrypoint") || differs("environment")

	return (v.HasData || older.HasData) && runsOtherProgram
}

// CheckReturn returns an error if going back to older traits would change a writable mount, or open a port wider.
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
