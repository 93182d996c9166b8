package datamove

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"time"
	"unicode"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
)

// Mark says that a directory or file is a superseded copy. It is an extended attribute of the copy itself, so it follows
// a renaming, and other projects and logins see it.
type Mark struct {
	Project string    `json:"project"`
	Time    time.Time `json:"time"`
	// Successor names the host that has got the live copy.
	Successor string `json:"successor"`
}

// Marking sets the mark of a path, or removes it if Mark is nil.
type Marking struct {
	Path string
	Mark *Mark
}

// Place describes a path without reading the data there.
type Place struct {
	Exists bool
	// IsSpecial is true for a socket, a device or a pipe.
	IsSpecial bool
	// Resolved is the path without symbolic links.
	Resolved string
	// Mark is nil unless the data is superseded.
	Mark *Mark
}

// Inspect describes some paths. It omits a path that this process may not see.
func Inspect(paths []string) map[string]Place {
	places := map[string]Place{}

	for _, path := range paths {
		switch info, err := os.Stat(path); {
		case err == nil:
			isSpecial := !info.IsDir() && !info.Mode().IsRegular()
			places[path] = Place{Exists: true, IsSpecial: isSpecial, Resolved: mounted.Resolve(path), Mark: parseMark(readAttribute(path))}
		case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR):
			places[path] = Place{}
		}
	}

	return places
}

// parseMark returns nil for anything but a mark that is safe to print. A container can write the attribute of its own data.
func parseMark(text []byte) *Mark {
	var mark Mark
	if json.Unmarshal(text, &mark) != nil || mark.Successor == "" {
		return nil
	}
	if strings.ContainsFunc(mark.Project+mark.Successor, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return nil
	}

	return &mark
}

// SetMark sets or removes a mark. It changes neither the contents of the data nor their times.
func SetMark(marking Marking) error {
	if marking.Mark == nil {
		return removeAttribute(marking.Path)
	}

	text, err := json.Marshal(marking.Mark)
	if err != nil {
		return err
	}

	return writeAttribute(marking.Path, text)
}
