package etchosts

import (
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/dns/etchosts"
)

// Entry is one line of a hosts file.
//
// Deprecated: Use Record.
type Entry = etchosts.Entry

// CheckName returns an error if a hosts file cannot hold the name as one word.
//
// Deprecated: Build and Add validate their records.
func CheckName(name string) error { return cnm.CheckHostName(name) }

// WriteFile writes a hosts file in place, so that bind mounts of it see the change.
//
// Deprecated: Use Build.
func WriteFile(path string, content []byte) error { return etchosts.WriteFile(path, content) }
