package dropin

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/target"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/cmd/internal/composefile"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

const (
	// daemonTimeout bounds the questions to the daemon, which must not hold up other projects for long.
	daemonTimeout = 5 * time.Second
	// daemonDataDirectory exists on a machine on which the daemon has run.
	daemonDataDirectory = "/var/lib/libnetwork"
)

// gatherFacts finds out what dnet knows of the project that a command selects. It asks no other host.
func gatherFacts(ctx context.Context, line commandLine, s session) facts {
	var f facts

	// If the command goes to dnet compose, that reports the error.
	flags := target.Flags{Directory: line.directory, Files: line.files, Options: line.project}
	selection, _ := target.Select(flags)

	f.name, f.directory = composefile.Identify(selection.Files, selection.Directory, selection.Options)
	if f.directory != "" {
		f.hasHostsFile = selection.HasFile || selection.LacksTarget()
		f.hostDirectory = selection.File.FindHostDirectory(f.name)
	}
	f.isSessionProject = f.name != "" && f.name == s.Project

	isOtherProject := f.directory != "" && !f.hasHostsFile
	if f.name == "" || f.isSessionProject || (isOtherProject && !needsCertainty(line.verb)) {
		return f
	}

	cluster := askDaemon(ctx, f.name)
	needsSudoForNothing := !f.hasHostsFile && !cluster.hasNetwork && os.Geteuid() != 0
	if cluster.isOutside || needsSudoForNothing {
		return f
	}

	local := agent.NewLocal()
	defer local.Close()

	var isRecorded bool
	var err error
	f.deployedFrom, isRecorded, err = readDirectories(ctx, local, f.name)

	switch {
	case err != nil:
		f.doubt = err.Error()
	case isRecorded || cluster.hasNetwork:
		f.doubt = "the cluster has the project, but this login's record does not name its directory"
	default:
		f.doubt = cluster.doubt
	}

	return f
}

// clusterFacts is what the local daemon says.
type clusterFacts struct {
	// isOutside is true if this machine is no host of a cluster.
	isOutside bool
	// hasNetwork is true if the cluster has an overlay network that is named after the project.
	hasNetwork bool
	// doubt says why this host may know nothing of a project that is deployed, or is "".
	doubt string
}

func askDaemon(ctx context.Context, projectName string) clusterFacts {
	ctx, cancel := context.WithTimeout(ctx, daemonTimeout)
	defer cancel()

	daemon, err := client.New(os.Getenv("DNET_HOST"))
	if err != nil || !daemon.Local() { // the variable names another host, as it does on a laptop
		if daemon, err = client.New(""); err != nil {
			return clusterFacts{doubt: err.Error()}
		}
	}
	defer daemon.Close()

	members, err := daemon.Hosts(ctx)
	self := slices.IndexFunc(members, func(member httpapi.Host) bool { return member.Self })
	if errors.Is(err, cnm.Unsupported) || (err == nil && self < 0) {
		return clusterFacts{isOutside: true}
	}

	var networks []httpapi.Network
	if err == nil {
		networks, err = daemon.Networks(ctx, client.NetworkFilter{})
	}
	if err != nil {
		_, statErr := os.Stat(daemonDataDirectory)
		return clusterFacts{isOutside: errors.Is(statErr, fs.ErrNotExist), doubt: fmt.Sprint("ask the daemon: ", err)}
	}

	cluster := clusterFacts{hasNetwork: slices.ContainsFunc(networks, func(n httpapi.Network) bool {
		return n.Type == "overlay" && strings.HasPrefix(n.Name, projectName+"_")
	})}
	if members[self].Worker {
		cluster.doubt = "this host is a worker, which keeps no record of projects"
	}

	return cluster
}

// readDirectories returns the directories from which dnet compose has deployed a project, by this host's record.
// isRecorded is true if there is a record, which names no directory if an earlier release has written it.
func readDirectories(ctx context.Context, blobs agent.Blobs, projectName string) (_ []string, isRecorded bool, _ error) {
	part, err := blobs.ReadBlob(ctx, projectName, versions.PartBlob)
	if err != nil {
		return nil, false, err
	}
	if len(part) == 0 {
		first, err := blobs.ReadBlob(ctx, projectName, versions.FirstRecordBlob)
		return nil, len(first) > 0, err
	}

	record, err := versions.Parse(part)
	if err != nil || record.Outline == nil {
		return nil, true, cnm.Wrap("the project's record", err)
	}

	return []string{record.Outline.Directory}, true, nil
}
