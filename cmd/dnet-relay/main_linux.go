// Command dnet-relay relays WireGuard packets between hosts that have no direct path. It has no WireGuard key, so it cannot read them.
// The daemon starts it and writes its configuration file. It outlives the daemon, and exits when that file is deleted.
package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/pion/logging"

	"github.com/docker/libnetwork/internal/cluster/nat/relay"
	"github.com/docker/libnetwork/internal/kernel/lowmem"
)

// lookInterval is how often the configuration is checked for changes.
const lookInterval = 200 * time.Millisecond

func main() {
	if len(os.Args) != 2 || os.Args[1] == "" || os.Args[1][0] == '-' {
		fmt.Fprintln(os.Stderr, "usage: dnet-relay DIRECTORY\nIt is started by the daemon, dnetd.")
		os.Exit(2)
	}
	lowmem.Lock()
	if err := run(relay.Directory(os.Args[1])); err != nil {
		complain(err)
		os.Exit(1)
	}
}

// complain reports err to the daemon through stderr, which is a file that the daemon reads. The error replaces the
// file's previous content. A nil err leaves the file empty.
func complain(err error) {
	_ = os.Stderr.Truncate(0) // this fails harmlessly if stderr is a terminal
	if err != nil {
		fmt.Fprintln(os.Stderr, "dnet-relay:", err)
	}
}

// silent returns a logger factory that discards pion's errors about individual connections. If they went to stderr, the
// daemon would mistake them for a persistent failure.
func silent() logging.LoggerFactory { return &logging.DefaultLoggerFactory{Writer: io.Discard} }

func run(directory relay.Directory) error {
	local, err := openProxy()
	if err != nil {
		return err
	}
	go local.forward()
	server := newServer()
	var read fs.FileInfo
	var config *relay.Config
	for complaint := ""; ; time.Sleep(lookInterval) {
		info, err := os.Stat(directory.File())
		if err == nil && (read == nil || !os.SameFile(info, read) || !info.ModTime().Equal(read.ModTime())) {
			if config, err = directory.Read(); err == nil {
				read = info
				local.configure(config)
			}
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err != nil {
			return err
		}
		// Configure the server even if the file is unchanged, to retry listen addresses that failed. A missing IP
		// address may have been assigned by now, or a busy port freed.
		if err := server.configure(config); fmt.Sprint(err) != complaint {
			complaint = fmt.Sprint(err)
			complain(err)
		}
	}
}
