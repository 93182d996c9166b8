package project

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

// migrateMembers returns the members of a record's outline, by the name of their line. The records of 0.9.0 have none, so it
// adds those of the lines that would select this machine, where the cluster's members allow only one answer.
func (v Viewpoint) migrateMembers(lines []Host, record *versions.Record) map[string]versions.Member {
	members := map[string]versions.Member{}

	for _, line := range lists.Filter(lines, v.selectsThisMachine) {
		if member, isKnown := v.guessMember(line, lines, record); isKnown {
			members[line.Name] = member
		}
	}
	maps.Copy(members, record.Outline.Members)

	return members
}

// guessMember finds the host of a line that selects this machine. That is the member with
// the line's name, or else the only host of the last deployment that no other line names. A name or an address of this
// machine that is the same everywhere means this machine.
func (v Viewpoint) guessMember(line Host, lines []Host, record *versions.Record) (_ versions.Member, isKnown bool) {
	address, _ := netip.ParseAddr(line.Name) // it is invalid for a name
	isRelative := socketOf(line) != "" || line.Name == "localhost" || address.IsLoopback()

	candidates := lists.Filter(v.Members, func(member versions.Member) bool {
		if !isRelative {
			return member.ID == v.SelfID || (v.SelfID == "" && member.Name == line.Name)
		}

		_, hasTakenPart := record.Hosts[member.ID]
		isNamedByOther := slices.ContainsFunc(lines, func(other Host) bool {
			return other.Name != line.Name && (other.Name == member.Name || other.NameOrAddress() == member.Name)
		})
		return hasTakenPart && !isNamedByOther
	})
	if len(candidates) != 1 {
		return versions.Member{}, false
	}

	return candidates[0], true
}
