// Command tarball packs a directory so that the result depends only on its files' names, modes and contents. GNU tar
// could do that too, but the tar of macOS cannot.
//
//	SOURCE_DATE_EPOCH=SECONDS tarball DIRECTORY FILE.tar[.gz]
package main

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

func main() {
	seconds, err := strconv.ParseInt(os.Getenv("SOURCE_DATE_EPOCH"), 10, 64)
	if err != nil || len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: SOURCE_DATE_EPOCH=SECONDS tarball DIRECTORY FILE.tar[.gz]")
		os.Exit(2)
	}

	if err := create(os.Args[2], os.Args[1], time.Unix(seconds, 0)); err != nil {
		fmt.Fprintln(os.Stderr, "tarball:", err)
		os.Exit(1)
	}
}

// create writes a tarball of a directory, which is compressed if its name ends in .gz.
func create(name, directory string, modified time.Time) (err error) {
	file, err := os.Create(name)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()

	if !strings.HasSuffix(name, ".gz") {
		return pack(file, directory, modified)
	}

	compressor := gzip.NewWriter(file)
	return errors.Join(pack(compressor, directory, modified), compressor.Close())
}

// pack writes a directory's files in the order of their names, as root's, below the directory's own name.
func pack(to io.Writer, directory string, modified time.Time) error {
	archive := tar.NewWriter(to)
	files := os.DirFS(directory)

	err := fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}

		header := &tar.Header{
			Name: path.Join(filepath.Base(directory), name), Mode: int64(info.Mode().Perm()),
			Uname: "root", Gname: "root", ModTime: modified, Format: tar.FormatGNU,
		}

		var contents []byte
		switch {
		case entry.IsDir():
			header.Name += "/"
		case entry.Type().IsRegular():
			contents, err = fs.ReadFile(files, name)
			header.Size = int64(len(contents))
		default:
			err = fmt.Errorf("%s is neither a file nor a directory", name)
		}
		if err != nil {
			return err
		}

		if err := archive.WriteHeader(header); err != nil {
			return err
		}
		_, err = archive.Write(contents)
		return err
	})

	return errors.Join(err, archive.Close())
}
