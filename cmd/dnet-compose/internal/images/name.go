package images

import (
	"strings"

	"github.com/distribution/reference"
)

// KeptPrefix begins the tags that hold images for a rollback.
const KeptPrefix = "localhost/dnet-kept/"

// IsKept reports whether a tag holds an image for a rollback.
func IsKept(name string) bool { return strings.HasPrefix(name, KeptPrefix) }

// Normalize returns a name as Docker lists it: "docker.io/library/nginx" becomes "nginx:latest". It returns an ID or
// an invalid name unchanged.
func Normalize(name string) string {
	named, err := reference.ParseDockerRef(name)
	if err != nil {
		return name
	}

	return reference.FamiliarString(named)
}

// Repository returns a normalized name without its tag or digest.
func Repository(name string) string {
	named, err := reference.ParseDockerRef(name)
	if err != nil {
		return name
	}

	return reference.FamiliarName(named)
}

// IsImmutable reports whether a name is an ID or has a digest, and so always means the same image.
func IsImmutable(name string) bool {
	parsed, _ := reference.ParseAnyReference(name) // nil for an invalid name, which Docker refuses later
	_, hasDigest := parsed.(reference.Digested)

	return hasDigest
}

// DigestIn returns the image's REPOSITORY@DIGEST in the repository of a name, or "".
func (i *Image) DigestIn(name string) string {
	for _, digest := range i.RepoDigests {
		if Repository(digest) == Repository(name) {
			return digest
		}
	}

	return ""
}

// ShortID abbreviates an ID as Docker does.
func ShortID(id string) string {
	const length = 12

	id = strings.TrimPrefix(id, "sha256:")
	return id[:min(len(id), length)]
}

// HasDigest reports whether a name has the form REPOSITORY@DIGEST.
func HasDigest(name string) bool {
	named, _ := reference.ParseDockerRef(name) // nil for an invalid name, which Docker refuses later
	_, hasDigest := named.(reference.Canonical)

	return hasDigest
}
