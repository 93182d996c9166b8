package project

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

// A record has the text of compose.hosts as the deploying machine has read it. On another machine, a line such as
// "localhost" would mean that machine. This file makes each line mean its host again.

// defaultSocket is the socket of Docker that needs no place in an address.
const defaultSocket = "/var/run/docker.sock"

// Viewpoint is what a command knows of the cluster when it reads a record.
type Viewpoint struct {
	// Members is empty if no daemon has answered.
	Members []versions.Member
	// Addresses has the ssh:// addresses by which the command has already reached some members, by their ID.
	Addresses map[string]string
	// SelfID is the ID of this machine, or empty if its daemon has not answered.
	SelfID string
	// IsOwnRecord is true if this machine itself has stored the record.
	IsOwnRecord bool
	// IsHere reports whether a name or an address is this machine's.
	IsHere func(string) bool
}

// WithRecordedHosts returns the project of a record's outline, with lines that lead only to the recorded hosts.
func (p Project) WithRecordedHosts(record *versions.Record, view Viewpoint) (_ *Project, err error) {
	p.Hosts, err = view.resolveLines(p.Hosts, record)

	return &p, err
}

// resolveLines gives each line its members, and an address for each line that would select this machine by mistake.
func (v Viewpoint) resolveLines(recorded []Host, record *versions.Record) ([]Host, error) {
	lines := slices.Clone(recorded)
	members := v.migrateMembers(recorded, record)

	for i, line := range recorded {
		member, isKnown := members[line.Name]

		lines[i].Members = v.Members
		if isKnown {
			lines[i].Members = []versions.Member{member}
		}

		switch {
		case !v.selectsThisMachine(line), isKnown && v.isSelf(member):
		case isKnown:
			lines[i].Address = cmp.Or(v.Addresses[member.ID], "ssh://"+member.Name)
			if socket := socketOf(line); socket != defaultSocket {
				lines[i].Address += socket
			}
		case !v.IsOwnRecord || len(v.Members) > 0:
			return nil, fmt.Errorf("it does not say which host %q is; run up once in the project's directory", line.Name)
		}
	}

	return lines, nil
}

// selectsThisMachine reports whether a line leads to a Docker socket of the machine that reads it.
func (v Viewpoint) selectsThisMachine(line Host) bool {
	return socketOf(line) != "" || (line.Address == "" && line.Context == "" && v.IsHere(line.Name))
}

// socketOf returns the path in a line's unix:// address, or "".
func socketOf(line Host) string {
	if path, isUnix := strings.CutPrefix(line.Address, "unix://"); isUnix {
		return path
	}

	return ""
}

func (v Viewpoint) isSelf(member versions.Member) bool {
	return member.ID == v.SelfID || (v.SelfID == "" && v.IsOwnRecord && v.IsHere(member.Name))
}

// JoinOutlines returns the project with which the verb ls runs, since that has none of its own. It has no services, and serves only
// to reach the hosts of all recorded projects or, if there are none, the asked host.
func JoinOutlines(asked Host, records []*versions.Record, view Viewpoint) versions.Outline {
	lines := map[string]string{}
	add := func(h Host) { lines[h.Name] = strings.TrimSuffix(h.Name+"="+h.Address+h.Context, "=") }

	for _, record := range records {
		file, _ := File{Text: record.Outline.Hosts}.parse(record.Outline.Project) // a deployment has accepted it
		resolved, _ := view.resolveLines(file.Hosts, record)                      // the project's own commands report that

		for i, h := range resolved {
			if h.Address != file.Hosts[i].Address { // each project may have another "localhost"
				h.Name = h.Members[0].Name
			}
			add(h)
		}
	}
	if len(lines) == 0 {
		add(asked)
	}

	text := strings.Join(slices.Sorted(maps.Values(lines)), "\n")

	return versions.Outline{Project: "ls", Directory: "/", Hosts: text, Compose: "services: {}"}
}
