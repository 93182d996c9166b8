//go:build !unix

package daemon

import "os"

func handledSignals() []os.Signal { return []os.Signal{os.Interrupt} }

// This system has no signals for reload and dump.

func signalReload() os.Signal { return nil }

func signalDump() os.Signal { return nil }
