package daemon

import (
	"errors"
	"fmt"
	"hash/crc32"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"sync"

	"github.com/docker/libnetwork/cmd/dnetd/internal/backend"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/process"
	"github.com/docker/libnetwork/internal/runtimes/docker/clusterapi"
	"github.com/docker/libnetwork/internal/util/connlimit"
)

const (
	// The directory's mode keeps the host's other users out. The socket itself is world-writable, so that a container that
	// mounts it does not have to run as root.
	dockerAPIDirectoryMode, dockerAPIMode = 0o750, 0o666
	// dockerAPIClients is the maximum number of connections to the Docker API. It is separate from the REST API's limit, so
	// that containers cannot use up the REST API's connections.
	dockerAPIClients = 128
	// dockerAPIName names the socket in systemd's file descriptor store.
	dockerAPIName = "docker"
)

// dockerAPI is the server of the read-only Docker API. It keeps running when the daemon reopens its engine. The zero value
// means that the API is turned off.
type dockerAPI struct {
	path     string
	listener net.Listener
	catalog  *clusterapi.Catalog
}

// openDockerAPI opens the Docker API's socket. It reuses the previous daemon's socket if systemd has kept it, because a
// container that has mounted the socket file would never see a new one. For the same reason, the daemon does not delete the
// file when it exits.
func (d *daemon) openDockerAPI() error {
	setting, path := d.config.Dnet.DockerAPI, filepath.Join(d.config.Daemon.ExecRoot, cnm.DockerAPISocket)
	if !setting.On() {
		return nil
	}
	if err := d.prepareDockerAPI(path); err != nil {
		return cnm.E("listen at unix://"+path, cnm.Forbidden, err)
	}
	l := d.sockets.TakeListener(dockerAPIName)
	if l != nil && probe(path) == nil { // its file has gone
		_ = l.Close()
		l = nil
	}
	if l == nil {
		created, err := listenUnix(path, os.Getegid(), dockerAPIMode)
		if err != nil {
			return err
		}
		l = created.UnixListener
		if err := d.sockets.KeepListener(dockerAPIName, created.UnixListener); err != nil {
			d.log.Warn("containers that mount the socket of the Docker API will lose it when the daemon restarts", "error", err)
		}
	}
	options := clusterapi.Options{Version: d.options.Version, Workers: setting.Workers(), DistrustImages: d.config.Dnet.DistrustImageLabels}
	d.dockerAPI = dockerAPI{path: path, listener: l, catalog: clusterapi.New(options)}
	return nil
}

// prepareDockerAPI creates the socket's directory. If a container that mounts the socket started before the daemon, Docker
// has already created that directory, and another directory in place of the socket.
func (d *daemon) prepareDockerAPI(path string) error {
	directory := filepath.Dir(path)
	group, err := groupID(d.config.Dnet.SocketGroup)
	if err := errors.Join(err, backend.MakeFolder(d.config.Daemon.ExecRoot), os.MkdirAll(directory, dockerAPIDirectoryMode)); err != nil {
		return err
	}
	if info, statErr := os.Lstat(path); statErr == nil && info.IsDir() {
		err = os.Remove(path)
	}
	return errors.Join(err, os.Chown(directory, os.Geteuid(), group), os.Chmod(directory, dockerAPIDirectoryMode))
}

func (a dockerAPI) close() {
	if a.listener != nil {
		_ = a.listener.Close() // the server may have closed it
	}
}

// serveDockerAPI answers requests until stop is called. stop does not wait for open requests, because clients reconnect and
// read the state again after a restart.
func (d *daemon) serveDockerAPI() (stop func()) {
	a := d.dockerAPI
	if a.catalog == nil {
		return func() {}
	}
	most := maxClients(dockerAPIClients, process.Descriptors()/2)
	server := d.newServer(listener{local: true}, a.catalog)
	server.ConnContext = clusterapi.WithConnection
	var group sync.WaitGroup
	group.Go(func() {
		err := server.Serve(limitedListener{Listener: a.listener, level: connlimit.New(most), client: containerOf})
		if !errors.Is(err, http.ErrServerClosed) {
			d.log.Error("the read-only Docker API has stopped serving; restart the daemon", "error", err)
		}
	})
	d.log.Info("serving the read-only Docker API", "at", "unix://"+a.path)
	return func() {
		_ = server.Close()
		group.Wait()
	}
}

// containerOf identifies the container at the other end of a connection, for the per-client connection limit. It returns one
// made-up address for each mount namespace, so that a container cannot use up the others' share. All peers that have already
// exited share one address.
func containerOf(conn net.Conn) netip.Addr {
	var namespace string
	if local, is := conn.(*net.UnixConn); is {
		if p, err := process.Peer(local); err == nil {
			namespace, _ = os.Readlink(fmt.Sprintf("/proc/%d/ns/mnt", p.PID))
			_ = p.Close()
		}
	}
	hash := crc32.NewIEEE()
	_, _ = hash.Write([]byte(namespace)) // a hash returns no error
	return netip.AddrFrom4([4]byte(hash.Sum(nil)))
}
