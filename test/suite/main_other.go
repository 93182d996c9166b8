//go:build !linux

// Command suite runs the project's tests, on Linux only.
package main

import (
	"fmt"
	"os"
)

func main() {
	fmt.Fprintln(os.Stderr, "suite: this needs Linux; elsewhere run go test ./...")
	os.Exit(1)
}
