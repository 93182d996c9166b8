package versions

import (
	"encoding/json"
	"maps"
)

// Outline is what a command needs to know of a project if it has none of its files. Every part of the record has it, so
// it must not have a variable, a command or another place for a password.
type Outline struct {
	Project string `json:"project"`
	// Directory is the project's directory on the hosts.
	Directory string `json:"directory"`
	// Hosts is the text of compose.hosts, and Compose that of a Compose file.
	Hosts   string `json:"hosts"`
	Compose string `json:"compose"`
	// Compatible is true if the containers are named as in Compose 1.
	Compatible bool `json:"compatible,omitempty"`
	// Members says which host of the cluster each line of Hosts has meant, by the line's name. The records of 0.9.0 lack it.
	Members map[string]Member `json:"members,omitempty"`
}

// Member is a host of the cluster.
type Member struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

// Equal reports whether two outlines are the same.
func (o Outline) Equal(other Outline) bool {
	return o.Project == other.Project && o.Directory == other.Directory && o.Hosts == other.Hosts && o.Compose == other.Compose &&
		o.Compatible == other.Compatible && maps.Equal(o.Members, other.Members)
}

// Details has the settings of a service that a rollback leaves as they are, but that may hold a password. So only the
// service's own hosts store them, and a rollback without the project's files adds them to the outline.
type Details struct {
	Labels map[string]string `json:"labels,omitempty"`
	// Volumes has the top-level definitions of the service's volumes, by name.
	Volumes map[string]json.RawMessage `json:"volumes,omitempty"`
	// Secrets has the variables from which the service's secrets take their values.
	Secrets map[string]string `json:"secrets,omitempty"`
}

// DetailsOf returns the details of one of the model's services.
func (m Model) DetailsOf(service string) Details {
	definition := m.Services[service]
	details := Details{
		Labels:  decodeKey[map[string]string](definition, "labels"),
		Volumes: map[string]json.RawMessage{},
		Secrets: map[string]string{},
	}

	for _, name := range definition.listSources("volumes") {
		if volume, isNamedVolume := m.Volumes[name]; isNamedVolume {
			details.Volumes[name] = volume
		}
	}
	for _, name := range definition.listSources("secrets") {
		if variable := decodeKey[string](m.Secrets[name], "environment"); variable != "" {
			details.Secrets[variable] = m.Variables[variable]
		}
	}

	return details
}

// AddDetails completes a project that was loaded from its outline with the details of one of its services.
func (p *Present) AddDetails(service string, details Details) {
	if definition := p.Model.Services[service]; definition != nil {
		definition["labels"] = encode(details.Labels)
	}

	if p.Volumes == nil {
		p.Volumes = map[string]json.RawMessage{}
	}
	maps.Copy(p.Volumes, details.Volumes)
}
