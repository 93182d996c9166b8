package daemon

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/atomicfile"
	"github.com/docker/libnetwork/internal/util/fileowner"
)

// grantSuffix is the suffix of a file that we keep beside a socket from systemd. The file records the socket's original
// group, and the group that the daemon gave it. The socket outlives the daemon, so without this record, a group would keep
// its access after the setting socketgroup was removed.
const grantSuffix = ".group"

// applySocketGroup applies socketgroup to the Unix sockets that systemd has passed. Without the setting, a socket has
// the group that its unit gives it.
func (d *daemon) applySocketGroup(passed []net.Listener, group int) error {
	wanted := d.config.Dnet.SocketGroup != ""
	for _, l := range passed {
		path := l.Addr().String()
		switch {
		case l.Addr().Network() != string(unixNetwork):
		case strings.HasPrefix(path, "@"):
			if wanted {
				d.log.Warn("socketgroup does not apply to an abstract socket, which every local user can reach", "socket", path)
			}
		default:
			err := revokeSocket(path)
			if err == nil && wanted {
				err = grantSocket(path, group)
			}
			if err != nil {
				return cnm.E("apply socketgroup to "+path, cnm.Forbidden, err)
			}
		}
	}
	return nil
}

func grantSocket(path string, group int) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	_, original, _ := fileowner.Of(info)
	if err := atomicfile.Write(path+grantSuffix, fmt.Appendln(nil, original, group), 0o600); err != nil {
		return err
	}
	if err := os.Chown(path, -1, group); err != nil {
		return err
	}
	return os.Chmod(path, info.Mode().Perm()|socketMode)
}

// revokeSocket undoes an earlier grantSocket, unless the socket's group has changed since.
func revokeSocket(path string) error {
	text, err := os.ReadFile(path + grantSuffix)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	var original, granted int
	if _, err := fmt.Sscan(string(text), &original, &granted); err != nil {
		return fmt.Errorf("%s%s: %w; delete that file", path, grantSuffix, err)
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if _, now, _ := fileowner.Of(info); now == granted {
		if err := os.Chown(path, -1, original); err != nil {
			return err
		}
	}
	return os.Remove(path + grantSuffix)
}
