//go:build !linux

package datamove

import (
	"errors"
	"io/fs"
	"time"
)

func diskUsage(info fs.FileInfo) int64 { return info.Size() }

// describeFileSystem fails, because only Linux hosts join a cluster.
func describeFileSystem(string, *Info) error { return errors.ErrUnsupported }

func readChangeTime(info fs.FileInfo) time.Time { return info.ModTime() }

// checkOwnClock fails, because only Linux hosts join a cluster.
func checkOwnClock(string) error { return errors.ErrUnsupported }
