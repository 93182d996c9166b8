// Command site prepares the manual for mdBook, and checks the site that mdBook has built. scripts/site runs it:
//
//	site stage CHECKOUT DIRECTORY
//	site check DIRECTORY
package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		_, _ = fmt.Fprintln(os.Stderr, "site:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	switch {
	case len(args) == 3 && args[0] == "stage":
		files, err := stage(os.DirFS(args[1]))
		if err != nil {
			return err
		}
		return writeAll(args[2], files)
	case len(args) == 2 && args[0] == "check":
		return checkLinks(os.DirFS(args[1]))
	}
	return errors.New("want: stage CHECKOUT DIRECTORY, or: check DIRECTORY")
}

func writeAll(dir string, files map[string]string) error {
	for name, content := range files {
		name = filepath.Join(dir, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(name, []byte(content), 0o644); err != nil {
			return err
		}
	}
	return nil
}
