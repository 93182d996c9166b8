//go:build !linux

package datamove

import "errors"

// Only Linux hosts join a cluster, so no data on another system has a mark.

func readAttribute(string) []byte { return nil }

func writeAttribute(string, []byte) error { return errors.ErrUnsupported }

func removeAttribute(string) error { return nil }
