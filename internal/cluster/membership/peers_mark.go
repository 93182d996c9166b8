package membership

import (
	"errors"
	"io/fs"
	"os"
)

// peersFile is the name of an empty marker file. It exists once this host's cluster has had another host.
const peersFile = "had-peers"

// HadPeers reports whether the cluster has ever had another host. It is also true if that cannot be determined.
func (f Directory) HadPeers() bool {
	_, err := os.Stat(f.file(peersFile))
	return !errors.Is(err, fs.ErrNotExist)
}

// MarkPeers records that the cluster has another host, or is about to admit one.
func (f Directory) MarkPeers() error {
	if f.HadPeers() {
		return nil
	}
	return f.write(peersFile, nil)
}
