package versions

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
)

// NoticeLabel is the label of a notice that has the project's name.
const NoticeLabel = "dnet.notice.project"

const (
	labelDirectory  = "dnet.notice.directory"
	labelContainers = "dnet.notice.containers"
	labelDataHosts  = "dnet.notice.data-hosts"
)

// Notice tells every login of one host why Docker Compose alone must not start a project there. Unlike the record, it has
// no secret. The host keeps it in the labels of a config-only Docker network, which every user of Docker can read and
// write, and which no prune removes.
type Notice struct {
	Project, Directory string
	// HasContainers is true if some host has a container that dnet has deployed.
	HasContainers bool
	// DataHosts names the other hosts with live data, in order.
	DataHosts []string
}

// NewNotice returns the notice for one host. live has the project's live copies.
func NewNotice(project, directory, hostID string, hasContainers bool, live []Copy) Notice {
	elsewhere := lists.Filter(live, func(entry Copy) bool { return entry.HostID != hostID })

	return Notice{
		Project:       project,
		Directory:     directory,
		HasContainers: hasContainers,
		DataHosts:     lists.SortUnique(lists.Map(elsewhere, func(entry Copy) string { return entry.Host })),
	}
}

// ParseNotice returns the notice in the labels of a network.
func ParseNotice(labels map[string]string) Notice {
	return Notice{
		Project:       labels[NoticeLabel],
		Directory:     labels[labelDirectory],
		HasContainers: labels[labelContainers] == "true",
		DataHosts:     strings.Fields(labels[labelDataHosts]),
	}
}

// IsEmpty reports whether nothing speaks against Docker Compose. A host keeps no such notice.
func (n Notice) IsEmpty() bool { return !n.HasContainers && len(n.DataHosts) == 0 }

// Labels returns the labels of the notice's network.
func (n Notice) Labels() map[string]string {
	return map[string]string{
		NoticeLabel:     n.Project,
		labelDirectory:  n.Directory,
		labelContainers: strconv.FormatBool(n.HasContainers),
		labelDataHosts:  strings.Join(n.DataHosts, " "),
	}
}

// NetworkName returns the name of the notice's network. Labels cannot change, so the name depends on them, and a new
// notice can exist before the old one is removed.
func (n Notice) NetworkName() string {
	return fmt.Sprintf("dnet-notice-%.6x", sha256.Sum256(encode(n.Labels())))
}

// ForgetCommand returns the shell command that removes a project's notice from the host on which it runs.
func ForgetCommand(project string) string {
	return lists.CommandLine("docker", "network", "ls", "--quiet", "--filter", "label="+NoticeLabel+"="+project) +
		" | xargs -r docker network rm"
}

// DeriveNotice returns the notice that a host would have if the release that has written the record had left notices. The
// record must have an outline.
func (r *Record) DeriveNotice(hostID string) Notice {
	live := slices.DeleteFunc(slices.Clone(r.Data), func(entry Copy) bool { return entry.State != Live || entry.Target != "" })

	return NewNotice(r.Outline.Project, r.Outline.Directory, hostID, len(r.ListServices()) > 0, live)
}
