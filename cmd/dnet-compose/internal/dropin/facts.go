package dropin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/target"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/cmd/internal/composefile"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

const (
	// daemonTimeout bounds the questions to the daemon, which must not hold up other projects for long.
	daemonTimeout = 5 * time.Second
	// dockerTimeout is longer, because Compose would wait for a busy Docker too, and a missed notice could cost data.
	dockerTimeout = time.Minute
	// daemonDataDirectory exists on a machine on which the daemon has run.
	daemonDataDirectory = "/var/lib/libnetwork"
)

// sources are what the plugin can ask without another host. Tests substitute them.
type sources struct {
	askDaemon   func(ctx context.Context, projectName string) clusterFacts
	readNotices func(ctx context.Context, projectName string) ([]versions.Notice, error)
	readRecord  func(ctx context.Context, projectName string) (*versions.Record, error)
	isRoot      bool
}

func localSources() sources {
	return sources{askDaemon: askDaemon, readNotices: readNotices, readRecord: readRecord, isRoot: os.Geteuid() == 0}
}

// gatherFacts finds out what dnet knows of the project that a command selects.
func gatherFacts(ctx context.Context, line commandLine, s session, from sources) facts {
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

	var err error
	if f.notices, err = from.readNotices(ctx, f.name); len(f.notices) > 0 {
		f.deployedFrom = lists.Map(f.notices, func(n versions.Notice) string { return n.Directory })
		return f
	}

	cluster := from.askDaemon(ctx, f.name)
	needsSudoForNothing := !f.hasHostsFile && !cluster.hasNetwork && !from.isRoot
	if cluster.isOutside || needsSudoForNothing {
		return f
	}

	f.doubt = cluster.doubt
	if err != nil {
		f.doubt = fmt.Sprint("ask Docker: ", err)
	}
	f.addRecord(ctx, from, cluster)

	return f
}

// addRecord completes the facts of a host without a notice. The project may have all its data here after down, the host
// may not be one of the project's, or an earlier release may have deployed it.
func (f *facts) addRecord(ctx context.Context, from sources, cluster clusterFacts) {
	record, err := from.readRecord(ctx, f.name)

	switch {
	case err != nil:
		f.doubt = err.Error()
	case record != nil && record.Outline != nil:
		f.deployedFrom = []string{record.Outline.Directory}
		if notice := record.DeriveNotice(cluster.hostID); !record.HasNotices && !notice.IsEmpty() {
			f.notices = []versions.Notice{notice}
		}
	case record != nil || cluster.hasNetwork:
		f.doubt = "the cluster has the project, but this login's record does not name its directory"
	}
}

// clusterFacts is what the local daemon says.
type clusterFacts struct {
	// isOutside is true if this machine is no host of a cluster.
	isOutside bool
	// hostID is empty if the daemon does not answer.
	hostID string
	// hasNetwork is true if the cluster has an overlay network that is named after the project.
	hasNetwork bool
	// doubt says why this host may know nothing of a project that is deployed, or is "".
	doubt string
}

// newLocalClient returns the client for this host's daemon, even if DNET_HOST names another host, as it does on a laptop.
func newLocalClient() (*client.Client, error) {
	if daemon, err := client.New(os.Getenv("DNET_HOST")); err == nil && daemon.Local() {
		return daemon, nil
	}

	return client.New("")
}

func askDaemon(ctx context.Context, projectName string) clusterFacts {
	ctx, cancel := context.WithTimeout(ctx, daemonTimeout)
	defer cancel()

	daemon, err := newLocalClient()
	if err != nil {
		return clusterFacts{doubt: err.Error()}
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

	return describeCluster(members[self], networks, projectName)
}

// describeCluster returns the facts of a host whose daemon answers.
func describeCluster(self httpapi.Host, networks []httpapi.Network, projectName string) clusterFacts {
	cluster := clusterFacts{hostID: self.ID, hasNetwork: slices.ContainsFunc(networks, func(n httpapi.Network) bool {
		return n.Type == "overlay" && strings.HasPrefix(n.Name, projectName+"_")
	})}
	if self.Worker {
		cluster.doubt = "this host is a worker, which keeps no record of projects"
	}

	return cluster
}

// readNotices returns the notices that the local Docker has about a project.
func readNotices(ctx context.Context, projectName string) ([]versions.Notice, error) {
	return readNoticesAt(ctx, localSocket, projectName)
}

func readNoticesAt(ctx context.Context, socket, projectName string) ([]versions.Notice, error) {
	ctx, cancel := context.WithTimeout(ctx, dockerTimeout)
	defer cancel()

	filters, _ := json.Marshal(map[string][]string{"label": {versions.NoticeLabel + "=" + projectName}}) // it has only strings
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://docker/networks?filters="+url.QueryEscape(string(filters)), nil)
	if err != nil {
		return nil, err
	}

	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}}
	reply, err := transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer reply.Body.Close() //nolint:errcheck // read only

	if reply.StatusCode != http.StatusOK {
		return nil, errors.New(reply.Status)
	}

	var networks []labelled
	err = json.NewDecoder(reply.Body).Decode(&networks)

	return lists.Map(networks, func(n labelled) versions.Notice { return versions.ParseNotice(n.Labels) }), err
}

// labelled is an entry of Docker's list of networks.
type labelled struct{ Labels map[string]string }

// readRecord returns this host's part of a project's record, or nil. That of release 0.8.0 has no outline.
func readRecord(ctx context.Context, projectName string) (*versions.Record, error) {
	local := agent.NewLocal()
	defer local.Close()

	return readRecordFrom(ctx, local, projectName)
}

func readRecordFrom(ctx context.Context, blobs agent.Blobs, projectName string) (*versions.Record, error) {
	part, err := blobs.ReadBlob(ctx, projectName, versions.PartBlob)
	if err == nil && len(part) == 0 {
		part, err = blobs.ReadBlob(ctx, projectName, versions.FirstRecordBlob)
	}
	if err != nil || len(part) == 0 {
		return nil, err
	}

	record, err := versions.Parse(part)

	return record, cnm.Wrap("the project's record", err)
}
