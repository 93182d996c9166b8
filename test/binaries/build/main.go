// Command build builds the programs that tests start, for the variable LIBNETWORK_PROGRAMS.
//
//	go run ./test/binaries/build [-race] [-real-intervals] DIRECTORY [PROGRAM...]
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"

	"github.com/docker/libnetwork/test/binaries"
)

func main() {
	options := binaries.Options{Log: os.Stderr}
	flag.BoolVar(&options.Race, "race", false, "build the daemon with the race detector")
	flag.BoolVar(&options.RealIntervals, "real-intervals", false, "keep the polling intervals of a release")
	flag.Parse()
	if err := build(options, flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func build(options binaries.Options, arguments []string) error {
	if len(arguments) == 0 {
		return errors.New("usage: build [-race] [-real-intervals] DIRECTORY [PROGRAM...]")
	}
	dir, err := filepath.Abs(arguments[0])
	if err != nil {
		return err
	}
	names := arguments[1:]
	if len(names) == 0 {
		names = binaries.All()
	}
	return options.Build(dir, names...)
}
