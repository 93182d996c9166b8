package placement

import (
	"cmp"
	"fmt"
	"path"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
)

// A secret or config is "injected" if its value comes from a variable or from the Compose file itself. Compose copies
// the value into a container when it creates that, and never compares it again.

// injectedMark precedes the checksum of the injected values in LabelMounts.
const injectedMark = "+"

// InjectedFiles returns the values of a service's injected secrets and configs, by their paths in the container. It
// returns nil if one of their variables is not set, since Compose could then create no container.
func (p *Placement) InjectedFiles(service string) map[string]string {
	sources := map[string]types.FileObjectConfig{}
	for _, secret := range p.services[service].Secrets {
		target := cmp.Or(secret.Target, secret.Source)
		if !path.IsAbs(target) {
			target = path.Join("/run/secrets", target)
		}
		sources[target] = types.FileObjectConfig(p.project.Secrets[secret.Source])
	}
	for _, config := range p.services[service].Configs {
		target := path.Join("/", cmp.Or(config.Target, config.Source))
		sources[target] = types.FileObjectConfig(p.project.Configs[config.Source])
	}

	files := map[string]string{}
	for target, source := range sources {
		value, isSet := p.project.Environment[source.Environment]
		switch {
		case source.Content != "": // the loader also puts the variables of an included project here
			files[target] = source.Content
		case source.Environment == "":
		case !isSet:
			return nil
		default:
			files[target] = value
		}
	}

	return files
}

// checksumInjected returns the part of LabelMounts for a service's injected values, or "" if there is none.
func (p *Placement) checksumInjected(key, service string) string {
	files := p.InjectedFiles(service)

	var entries []string
	for _, target := range sortedKeys(files) {
		entries = append(entries, fmt.Sprintf("%q %q", target, files[target]))
	}

	return checksumWithKey(key, entries)
}

// parseMountLabel returns the two checksums in a container's LabelMounts. Either may be empty.
func (c Container) parseMountLabel() (ofFiles, ofInjected string) {
	checksums, _, _ := strings.Cut(c.Labels[LabelMounts], ".") // a container's ID may follow
	ofFiles, ofInjected, _ = strings.Cut(checksums, injectedMark)

	return ofFiles, ofInjected
}

// HasInjectedChecksum reports whether a container's label tells which values were injected. One that an earlier release
// or plain Compose has created does not.
func (c Container) HasInjectedChecksum() bool {
	_, checksum := c.parseMountLabel()

	return checksum != ""
}

// hasOldInjected reports whether a container has other injected values than those with a checksum.
func (f MountFacts) hasOldInjected(container Container, checksum string) bool {
	if _, has := container.parseMountLabel(); has != "" && checksum != "" {
		return has != checksum
	}

	return f.OldInjected[container.ID]
}

// describeOldMounts says why a container's LabelMounts is out of date.
func (p *Placement) describeOldMounts(h *Facts, service string, container Container) string {
	if h.Mounts.hasOldInjected(container, p.checksumInjected(h.Mounts.EngineID, service)) {
		return "a secret or config has changed"
	}

	return "a mounted file or directory has changed"
}
