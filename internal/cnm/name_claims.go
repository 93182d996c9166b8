package cnm

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
)

// maxClaimedNames limits the names that projects can claim in one network, since all hosts store them.
const maxClaimedNames = 2000

// NameClaim lists the Compose projects that have a service of one name in a cluster network. It outlasts their
// containers, so that no project inherits the name of a service that is only stopped.
type NameClaim struct {
	// Name is in lower case.
	Name string `json:"name"`
	// Projects is in the order of arrival, and is never empty. The first project owns the name. The services of the
	// others answer only to their [QualifiedName].
	Projects []string `json:"projects"`
	// Qualified is true once several projects have had the name. The owner's service then answers to its qualified name
	// too, so that a proxy which uses that name is not affected when the owner changes.
	Qualified bool `json:"qualified,omitempty"`
}

// NameClaims holds the claims of one network, sorted by name. Its methods do not modify it.
type NameClaims []NameClaim

// QualifiedName returns the name that leads to one project's service, whichever project owns the plain name.
func QualifiedName(project, service string) string {
	const maxLabel, digestBytes = 63, 4 // maximum length of a DNS label: RFC 1035 section 2.3.4

	name := project + "-" + strings.ToLower(service)
	if len(name) <= maxLabel {
		return name
	}
	sum := sha256.Sum256([]byte(name))
	return name[:maxLabel-1-2*digestBytes] + "-" + hex.EncodeToString(sum[:digestBytes])
}

func (all NameClaims) search(name string) (int, bool) {
	return slices.BinarySearchFunc(all, strings.ToLower(name), func(c NameClaim, name string) int { return strings.Compare(c.Name, name) })
}

// Of returns the claim of a name in any letter case, or the zero value.
func (all NameClaims) Of(name string) NameClaim {
	if i, found := all.search(name); found {
		return all[i]
	}
	return NameClaim{}
}

// Owner returns the project that owns the name, or "".
func (c NameClaim) Owner() string {
	if len(c.Projects) == 0 {
		return ""
	}
	return c.Projects[0]
}

// Has reports whether a project has claimed the name, as its owner or later.
func (c NameClaim) Has(project string) bool { return slices.Contains(c.Projects, project) }

// Excludes reports whether another project than the given one owns the name. It is false for "", which is no project.
func (c NameClaim) Excludes(project string) bool {
	return project != "" && c.Owner() != "" && c.Owner() != project
}

// Equal reports whether all fields are equal.
func (c NameClaim) Equal(o NameClaim) bool {
	return c.Name == o.Name && c.Qualified == o.Qualified && slices.Equal(c.Projects, o.Projects)
}

// Equal reports whether two lists are equal.
func (all NameClaims) Equal(o NameClaims) bool { return slices.EqualFunc(all, o, NameClaim.Equal) }

// NameFor returns the name under which all clients reach a project's service: its own, or else the qualified one.
func (all NameClaims) NameFor(project, service string) string {
	if all.Of(service).Excludes(project) {
		return QualifiedName(project, service)
	}
	return service
}

// with returns a copy in which a name has the given projects.
func (all NameClaims) with(name string, projects []string) NameClaims {
	claim := NameClaim{Name: strings.ToLower(name), Projects: projects, Qualified: all.Of(name).Qualified || len(projects) > 1}

	out := slices.Clone(all)
	i, found := all.search(name)
	if found {
		out = slices.Delete(out, i, i+1)
	}
	if len(projects) > 0 {
		out = slices.Insert(out, i, claim)
	}
	return out
}

// Claim adds a project to the end of a name's list, unless it is there already.
func (all NameClaims) Claim(project, name string) (NameClaims, error) {
	claim := all.Of(name)
	if claim.Has(project) {
		return all, nil
	}

	if err := CheckNewName("project", project); err != nil {
		return all, err
	}
	if err := CheckNewName("name", name); err != nil {
		return all, err
	}
	if err := CheckHostName(QualifiedName(project, name)); err != nil {
		return all, err
	}

	count := 0
	for _, c := range all {
		count += len(c.Projects)
	}
	if count >= maxClaimedNames {
		return all, E("", Forbidden, fmt.Errorf("name %q: the network has %d claims of names, which is the limit; "+
			"release those of former projects with dnet network update --release-name", name, count))
	}

	return all.with(name, append(slices.Clone(claim.Projects), project)), nil
}

// Assign makes a project the owner of a name that it has claimed.
func (all NameClaims) Assign(project, name string) (NameClaims, error) {
	others, err := all.othersThan(project, name)
	if err != nil {
		return all, err
	}
	return all.with(name, slices.Insert(others, 0, project)), nil
}

// Release removes a project's claim of a name. If it was the owner, the next project becomes the owner.
func (all NameClaims) Release(project, name string) (NameClaims, error) {
	others, err := all.othersThan(project, name)
	if err != nil {
		return all, err
	}
	return all.with(name, others), nil
}

// othersThan returns the other projects that have claimed a name. The given project must have claimed it too.
func (all NameClaims) othersThan(project, name string) ([]string, error) {
	claim := all.Of(name)
	if !claim.Has(project) {
		return nil, E("", NotFound, fmt.Errorf("name %q: project %q has no service of that name in the network; dnet network inspect lists the names", name, project))
	}
	return slices.DeleteFunc(slices.Clone(claim.Projects), func(other string) bool { return other == project }), nil
}

// ChangesNameClaims reports whether a pair edits the name claims of a network.
func ChangesNameClaims(p Pair[Network]) bool {
	return p.Was != nil && p.Is != nil && !p.Was.NameClaims.Equal(p.Is.NameClaims)
}

// ChangesSharedNames reports whether a pair edits the claim of a name that several projects have, or have had.
func ChangesSharedNames(p Pair[Network]) bool {
	return ChangesNameClaims(p) && slices.ContainsFunc(p.Is.NameClaims, func(c NameClaim) bool {
		return c.Qualified && !c.Equal(p.Was.NameClaims.Of(c.Name))
	})
}
