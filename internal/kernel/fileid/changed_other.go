//go:build !linux && !darwin

package fileid

import "io/fs"

// ChangeTime always returns 0 on other systems.
func ChangeTime(fs.FileInfo) int64 { return 0 }
