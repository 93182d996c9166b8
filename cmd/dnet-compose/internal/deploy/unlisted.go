package deploy

import (
	"context"
	"os/exec"
	"slices"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
)

// The cluster knows only running containers. A host whose line was deleted may still have stopped ones, or a database's volume.

const (
	// unlistedTime bounds the questions to hosts without a line, which need not answer.
	unlistedTime = 10 * time.Second
	// unlistedScript does not start a stopped Docker through its socket unit.
	unlistedScript = "grep -qsx dockerd /proc/[0-9]*/comm && exec docker system dial-stdio"
)

// allRun reports whether every active service is running somewhere, as in an update. None can then start afresh, without its data.
func (j *job) allRun() bool {
	for name := range j.project.Services {
		runs := func(c placement.Container) bool { return c.Service(j.project.Name) == name && c.State == "running" }
		if !slices.ContainsFunc(j.hosts, func(h *host) bool { return slices.ContainsFunc(h.Containers, runs) }) {
			return false
		}
	}
	return true
}

// surveyOthers adds the cluster's hosts without a line, if ssh logs in under their names without a question.
func (j *job) surveyOthers(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, unlistedTime)
	defer cancel()
	var others []*host
	for _, member := range j.found.Cluster.Hosts {
		address, err := placement.ParseAddress("ssh://" + member.Name) // the name comes from that host's record
		listed := slices.ContainsFunc(j.hosts, func(h *host) bool { return h.ID == member.ID || h.Name == member.Name })
		if listed || member.Self || err != nil || address.Hostname() != member.Name {
			continue
		}
		h := j.newHost(member.Name)
		h.ID, h.Unlisted, h.SSH = member.ID, true, []string{"-a", "-o", "BatchMode=yes", member.Name}
		h.api.dial = func() *exec.Cmd { return h.shell(ctx, unlistedScript) }
		others = append(others, h)
	}
	errs := together(others, func(_ int, h *host) error {
		if err := h.refreshContainers(ctx); err != nil {
			return err
		}
		return h.readDetails(ctx)
	})
	for i, h := range others {
		if errs[i] == nil {
			j.found.Hosts = append(j.found.Hosts, &h.Facts)
		}
	}
}
