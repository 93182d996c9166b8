package datamove

import (
	"errors"
	"os"
	"syscall"
)

const (
	// markAttribute is in the namespace "user", which every login that may read the data can read.
	markAttribute = "user.dnet.superseded"
	// maxMarkSize leaves room for the names of a project and a host, in bytes.
	maxMarkSize = 1024
)

// readAttribute returns the stored form of a path's mark, or nil.
func readAttribute(path string) []byte {
	text := make([]byte, maxMarkSize)

	size, err := syscall.Getxattr(path, markAttribute, text)
	if err != nil {
		return nil
	}

	return text[:size]
}

func writeAttribute(path string, text []byte) error {
	return os.NewSyscallError("setxattr", syscall.Setxattr(path, markAttribute, text, 0))
}

func removeAttribute(path string) error {
	if _, err := syscall.Getxattr(path, markAttribute, nil); errors.Is(err, syscall.ENODATA) || errors.Is(err, syscall.ENOTSUP) {
		return nil
	}

	return os.NewSyscallError("removexattr", syscall.Removexattr(path, markAttribute))
}
