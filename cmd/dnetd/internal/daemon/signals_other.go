//go:build !unix

package daemon

import "os"

func handledSignals() []os.Signal { return []os.Signal{os.Interrupt} }

// Non-Unix systems have no signals with which to request a configuration reload or a state dump.

func signalReload() os.Signal { return nil }

func signalDump() os.Signal { return nil }
