//go:build !linux

// Command dnet-wireguard runs only on Linux.
package main

import (
	"fmt"
	"os"
)

func main() {
	fmt.Fprintln(os.Stderr, "dnet-wireguard is for Linux")
	os.Exit(1)
}
