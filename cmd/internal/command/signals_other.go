//go:build !unix

package command

import (
	"os"
	"syscall"
)

// programSignals returns os.Interrupt, the only portable signal to forward.
func programSignals(bool) (passOn, here []os.Signal) { return []os.Signal{os.Interrupt}, nil }

// sentSignals returns os.Kill, the only portable signal to send.
func sentSignals() map[string]os.Signal { return map[string]os.Signal{"KILL": os.Kill} }

// ownSession returns nil on this system, because detached commands need Unix.
func ownSession() *syscall.SysProcAttr { return nil }

func keepFromPrograms(int) {}

// signalNumber always returns 2, the number of SIGINT, because dnet handles no other signal on non-Unix systems.
func signalNumber(os.Signal) int { return 2 }
