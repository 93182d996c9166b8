//go:build !linux

// Command dnet-relay runs only on Linux.
package main

import (
	"fmt"
	"os"
)

func main() {
	fmt.Fprintln(os.Stderr, "dnet-relay is for Linux")
	os.Exit(1)
}
