package kerneltest

import (
	"bytes"
	"crypto/rand"
	"io"
	"math"
	"os"
	"path/filepath"
	"sync"
	"testing"
)

// Log collects the output of a test's subprocess. It may be read while the process runs.
type Log struct {
	mu   sync.Mutex
	text bytes.Buffer
	file *os.File
}

// File returns a file to use as a subprocess's output. Whatever is written to it appears in the log immediately. Using
// the Log itself as the output also works, but os/exec then copies the text with a short delay.
func (l *Log) File(t testing.TB) *os.File {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.file != nil {
		return l.file
	}
	name := filepath.Join(os.TempDir(), rand.Text())
	file, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL|os.O_APPEND, 0o600)
	if err == nil {
		err = os.Remove(name)
	}
	if err != nil {
		t.Fatal(err)
	}
	l.file = file
	return file
}

// Write appends text to the log.
func (l *Log) Write(text []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(text)
}

// String returns what has been written.
func (l *Log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.file == nil {
		return l.text.String()
	}
	text, err := io.ReadAll(io.NewSectionReader(l.file, 0, math.MaxInt64))
	if err != nil {
		return err.Error()
	}
	return string(text)
}
