package versions

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
)

// LabelRolledBack marks a container that a rollback has created. Its value is the time of the version's deployment.
const LabelRolledBack = "dnet-compose.rolled-back"

// Model is a project as "docker compose config" prints it. Each "$" in it is doubled.
type Model struct {
	Services map[string]Definition
	Configs  map[string]Definition
	Secrets  map[string]Definition
	Volumes  map[string]json.RawMessage
	// Variables has the project's variables, as Compose has found them in its environment and in .env.
	Variables map[string]string `json:"-"`
}

// Definition is a service of a Model, or one of its entries. The values stay as Compose has printed them, so that the
// keys of any release of Compose survive.
type Definition map[string]json.RawMessage

// keysNotRolledBack returns the keys of a service that stay as the Compose file has them now. They tie the service to
// the rest of the project, or name secrets, which may have been revoked.
func keysNotRolledBack() []string {
	return []string{"depends_on", "ipc", "links", "network_mode", "networks", "pid", "profiles", "secrets"}
}

// describe returns the private parts of the version of a service that runs an image.
func (m Model) describe(service string, image *images.Image) Private {
	definition := m.Services[service]
	private := Private{Definition: definition.restorablePart(image), Configs: map[string]json.RawMessage{}}

	for _, name := range definition.listSources("configs") {
		private.Configs[name] = encode(m.resolveConfig(m.Configs[name]))
	}

	return private
}

// listSources returns the sources of a service's configs, secrets or volumes.
func (d Definition) listSources(key string) []string {
	var sources []string
	for _, entry := range decodeKey[[]Definition](d, key) {
		sources = append(sources, decodeKey[string](entry, "source"))
	}

	return sources
}

// resolveConfig replaces the variable from which a config takes its content by that content, so that a rollback restores it.
func (m Model) resolveConfig(config Definition) Definition {
	content := m.Variables[decodeKey[string](config, "environment")]
	if content == "" {
		return config
	}

	resolved := maps.Clone(config)
	delete(resolved, "environment")
	resolved["content"] = encode(strings.ReplaceAll(content, "$", "$$"))

	return resolved
}

// restorablePart returns the part of a service that a rollback restores.
func (d Definition) restorablePart(image *images.Image) Definition {
	restored := d.withRestorableKeys()

	// A variable without a value has an effect only if it unsets one of the image's.
	environment := decodeKey[map[string]*string](d, "environment")
	maps.DeleteFunc(environment, func(name string, value *string) bool {
		isInImage := slices.ContainsFunc(image.Config.Env, func(entry string) bool { return strings.HasPrefix(entry, name+"=") })
		return value == nil && !isInImage
	})
	if environment != nil {
		restored["environment"] = encode(environment)
	}

	return restored
}

// withRestorableKeys returns a service with only the keys that a version has.
func (d Definition) withRestorableKeys() Definition {
	restored := Definition{}
	maps.Copy(restored, d)

	// A rollback uses a kept image, and Compose has already merged the files into the environment and the labels.
	unneededKeys := []string{"build", "develop", "env_file", "label_file", "pull_policy"}
	for _, key := range slices.Concat(keysNotRolledBack(), unneededKeys) {
		delete(restored, key)
	}

	return restored
}

// withoutScale returns a service without the keys that only say how many containers it has.
func (d Definition) withoutScale() Definition {
	others := maps.Clone(d)
	delete(others, "scale")

	// Compose prints "resources" and "placement" even if they are empty.
	deploy := decodeKey[Definition](d, "deploy")
	maps.DeleteFunc(deploy, func(key string, value json.RawMessage) bool {
		return key == "replicas" || string(encode(value)) == "{}"
	})

	delete(others, "deploy")
	if len(deploy) > 0 {
		others["deploy"] = encode(deploy)
	}

	return others
}

// decodeKey returns the value of a key, or the zero value if it is missing.
func decodeKey[T any](d Definition, key string) (value T) {
	_ = json.Unmarshal(d[key], &value) // Compose has checked its type

	return value
}

func encode[T any](value T) json.RawMessage {
	text, _ := json.Marshal(value) // it has come from JSON

	return text
}

// Restoration is the return of one service to a version.
type Restoration struct {
	Service string
	Version *Version
	// Pinned has the mounts whose files have changed since. Each host's override mounts its kept copies instead.
	Pinned []Mount
	// IsCurrent is true if the service keeps its version, and is only recreated along with another.
	IsCurrent bool
}

// Marker returns the value of LabelRolledBack.
func (r Restoration) Marker() string { return FormatTime(r.Version.Deployed) }

// Present is the project as it is now.
type Present struct {
	Name  string
	Model Model
	// PolicyLabels are the keys of the labels by which policies select containers.
	PolicyLabels []string
	// Volumes has the top-level definitions of volumes that replace those of the present project.
	Volumes map[string]json.RawMessage
}

// ComposeFile returns a Compose file that replaces services of the present project with earlier versions.
func ComposeFile(present Present, restorations []Restoration) []byte {
	text := []byte("services:\n")
	configs := map[string]json.RawMessage{}

	for _, r := range restorations {
		// With !override, Compose replaces the service instead of merging into it. The value is JSON, which is valid
		// YAML.
		text = fmt.Appendf(text, "  %q: !override %s\n", r.Service, encode(r.buildDefinition(present)))
		for name, config := range r.Version.Configs {
			configs[r.versionedConfigName(name)] = config
		}
	}

	if len(present.Volumes) > 0 {
		text = append(text, "volumes:\n"...)
	}
	for _, name := range slices.Sorted(maps.Keys(present.Volumes)) {
		text = fmt.Appendf(text, "  %q: !override %s\n", name, encode(present.Volumes[name]))
	}

	return fmt.Appendf(text, "configs: %s\n", encode(configs))
}

// buildDefinition returns the service as the rollback deploys it: the old version's definition and kept image, with the
// present values of the keys and labels that are not rolled back.
func (r Restoration) buildDefinition(present Present) Definition {
	current := present.Model.Services[r.Service]

	definition := r.Version.Definition.withRestorableKeys() // a host may have added others
	for _, key := range keysNotRolledBack() {
		if value, has := current[key]; has {
			definition[key] = value
		}
	}

	definition["image"] = encode(r.Version.KeptTag(present.Name, r.Service))
	definition["pull_policy"] = encode("never")
	definition["labels"] = encode(r.mergeLabels(current, present.PolicyLabels))
	definition["volumes"] = encode(r.withoutPinned(decodeKey[[]Definition](definition, "volumes")))
	definition["configs"] = encode(r.withoutPinned(r.renameConfigs()))
	definition["environment"] = encode(r.hideNewValues(present.Model.Variables))

	return definition
}

// hideNewValues returns the version's environment. A variable that the version has unset would get the value that it has
// in the project now, if any, and so is made empty instead.
func (r Restoration) hideNewValues(variables map[string]string) map[string]*string {
	environment := map[string]*string{}
	for name, value := range decodeKey[map[string]*string](r.Version.Definition, "environment") {
		if _, isSetNow := variables[name]; value == nil && isSetNow {
			value = new("")
		}
		environment[name] = value
	}

	return environment
}

// mergeLabels returns the version's labels, but with the current values of dnet's labels and of those that policies
// use. Otherwise a rollback could take a container out of its policy, or publish a port.
func (r Restoration) mergeLabels(current Definition, policyLabels []string) map[string]string {
	staysCurrent := func(key string) bool { return strings.HasPrefix(key, "dnet.") || slices.Contains(policyLabels, key) }

	labels := map[string]string{}
	if !r.IsCurrent || r.Version.IsRestored {
		labels[LabelRolledBack] = r.Marker()
	}
	for key, value := range decodeKey[map[string]string](r.Version.Definition, "labels") {
		if !staysCurrent(key) {
			labels[key] = value
		}
	}
	for key, value := range decodeKey[map[string]string](current, "labels") {
		if staysCurrent(key) {
			labels[key] = value
		}
	}

	return labels
}

// renameConfigs returns the old version's "configs" entries, with the version's ID added to each source, since other
// services still use the current configs. Each target is spelled out, because it defaults to the source's name.
func (r Restoration) renameConfigs() []Definition {
	configs := decodeKey[[]Definition](r.Version.Definition, "configs")
	for _, config := range configs {
		name := decodeKey[string](config, "source")
		config["target"] = encode(ConfigTarget(name, decodeKey[string](config, "target")))
		config["source"] = encode(r.versionedConfigName(name))
	}

	return configs
}

func (r Restoration) versionedConfigName(name string) string { return name + "-" + r.Version.ID }

// ConfigTarget returns the path of a config in a container.
func ConfigTarget(name, target string) string { return path.Join("/", cmp.Or(target, name)) }

// withoutPinned returns a service's "volumes" or "configs" entries, except those whose target is in r.Pinned. Each host
// mounts its kept copy of the old files there instead.
func (r Restoration) withoutPinned(mounts []Definition) []Definition {
	others := []Definition{} // not nil, which would be encoded as null
	for _, mount := range mounts {
		target := strings.ReplaceAll(decodeKey[string](mount, "target"), "$$", "$") // undoes Compose's escaping
		if !slices.ContainsFunc(r.Pinned, func(pinned Mount) bool { return pinned.Target == path.Clean(target) }) {
			others = append(others, mount)
		}
	}

	return others
}
