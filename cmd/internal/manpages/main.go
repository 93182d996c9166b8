// Command manpages writes dnet's man pages into a directory, for `make install` and for distribution packages. It is a
// separate program because every Go package linked into dnet slows dnet's startup.
package main

import (
	"flag"
	"fmt"
	"os"

	"github.com/spf13/cobra/doc"

	"github.com/docker/libnetwork/cmd/internal/command"
	"github.com/docker/libnetwork/cmd/internal/version"
)

func main() {
	stamp := flag.String("version", version.Version(), "`version` that the pages show")
	flag.Usage = func() {
		_, _ = fmt.Fprintln(flag.CommandLine.Output(), "usage: manpages [-version VERSION] DIRECTORY")
		flag.PrintDefaults()
	}
	flag.Parse()
	if flag.NArg() != 1 {
		flag.Usage()
		os.Exit(2)
	}
	if err := write(flag.Arg(0), *stamp); err != nil {
		_, _ = fmt.Fprintln(os.Stderr, "manpages:", err)
		os.Exit(1)
	}
}

// write writes a man page for each command, creating the directory if needed.
func write(folder, stamp string) error {
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return err
	}
	root := command.Root(command.Options{Version: stamp})
	root.DisableAutoGenTag = true
	root.InitDefaultCompletionCmd() // add the "completion" command now; cobra otherwise adds it only when a command runs
	header := &doc.GenManHeader{Title: "DNET", Section: "8", Source: "dnet " + stamp, Manual: "libnetwork"}
	return doc.GenManTree(root, header, folder)
}
