package vm

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
)

// turn is the right to keep a CPU busy, which one guest on the machine has at a time. Emulators run ahead of all other processes
// (see startWithPriority), so two of them leave almost nothing of two cores, and the tests beside them miss their deadlines.
// It is a locked file, which the kernel frees if its holder dies.
type turn struct{ file *os.File }

// openTurn opens the lock beside the cached kernels. Closing its file gives up the turn.
func (k *guestKernel) openTurn() (turn, error) {
	file, err := os.OpenFile(filepath.Join(filepath.Dir(k.folder), "turn"), os.O_RDONLY|os.O_CREATE, 0o644)
	return turn{file}, err
}

func (t turn) take() error { return t.flock(syscall.LOCK_EX) }

func (t turn) yield() error { return t.flock(syscall.LOCK_UN) }

func (t turn) flock(how int) (err error) {
	for err = syscall.EINTR; errors.Is(err, syscall.EINTR); {
		err = syscall.Flock(int(t.file.Fd()), how)
	}
	return err
}
