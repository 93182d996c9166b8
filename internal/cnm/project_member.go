package cnm

import (
	"slices"
	"strings"
)

// These are labels that Docker Compose gives to its containers.
const (
	LabelComposeProject = "com.docker.compose.project"
	LabelComposeService = "com.docker.compose.service"
	// labelComposeContainer is on all of Compose's containers, and on none of the images that it builds.
	labelComposeContainer = "com.docker.compose.config-hash"
)

// ProjectMember describes a container as a part of a Compose project, in one network. It is the zero value for any other
// container.
type ProjectMember struct {
	Project string
	// Services has the name of its Compose service, and the name in its label [LabelService], if that differs.
	Services []string
}

// ProjectOf returns the Compose project of a container with the given labels, or "".
func ProjectOf(labels map[string]string) string {
	if labelOf(labels, labelComposeContainer) == "" {
		return ""
	}
	return labelOf(labels, LabelComposeProject)
}

// labelOf returns a label's value, even if it may come from an untrusted image.
func labelOf(labels map[string]string, key string) string {
	if value, exists := labels[key]; exists {
		return value
	}
	return labels[distrustedPrefix+key]
}

// ProjectMemberOf reads a container's labels. network is the name of the network in question.
func ProjectMemberOf(labels map[string]string, network string) ProjectMember {
	project := ProjectOf(labels)
	if project == "" {
		return ProjectMember{}
	}

	m := ProjectMember{Project: project}
	for _, name := range []string{labelOf(labels, LabelComposeService), strings.TrimSuffix(labelOf(labels, LabelService), "."+network)} {
		if name != "" && !m.hasService(name) {
			m.Services = append(m.Services, name)
		}
	}
	return m
}

func (m ProjectMember) hasService(name string) bool {
	return slices.ContainsFunc(m.Services, func(own string) bool { return strings.EqualFold(own, name) })
}

// answersTo returns the names that a container has in place of one of its own. An alias stays shared with another project,
// as on Docker's networks, unless isBalanced says that it would make the container a backend of that project's VIP.
func (m ProjectMember) answersTo(claims NameClaims, name string, isBalanced func(name string) bool) []string {
	claim := claims.Of(name)

	var names []string
	switch {
	case claim.Excludes(m.Project) && (m.hasService(name) || isBalanced(name)):
	case claim.Qualified && claim.Owner() == m.Project:
		names = []string{name}
	default:
		return []string{name}
	}

	if qualified := QualifiedName(m.Project, name); !claims.Of(qualified).Excludes(m.Project) {
		names = append(names, qualified)
	}
	return names
}

// applyClaims applies a network's claims to the names of another host's container. Its own host does that too, unless it lags
// behind or runs release 0.10.0. Such a host still publishes the ports of the service called keeps, which must keep its backend.
func (n *Named) applyClaims(m ProjectMember, claims NameClaims, keeps string) {
	isAffected := func(name string) bool { return claims.Of(name).Qualified || claims.Of(name).Excludes(m.Project) }
	if !slices.ContainsFunc(m.Services, isAffected) {
		return
	}

	rename := func(name string) []string {
		names := m.answersTo(claims, name, func(string) bool { return false })
		if name == keeps && !slices.Contains(names, name) {
			names = append(names, name)
		}
		return names
	}
	renameAll := func(names []string) (out []string) {
		for _, name := range names {
			for _, answer := range rename(name) {
				if !slices.Contains(out, answer) {
					out = append(out, answer)
				}
			}
		}
		return out
	}

	withheld := make(map[string]string)
	for name, reason := range n.Withheld {
		for _, answer := range rename(name) {
			withheld[answer] = reason
		}
	}

	last := len(n.Names) - 1 // the container's ID
	isWithheld := func(name string) bool { return withheld[name] != "" }
	n.Names = append(slices.DeleteFunc(renameAll(n.Names[:last]), isWithheld), n.Names[last])
	n.NotListening = renameAll(n.NotListening)
	n.Withheld = withheld
}
