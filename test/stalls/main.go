// Command stalls writes a build overlay that stalls goroutines at random, to bring out races that need a rare order of
// events. The race detector misses those, because every access is properly locked.
//
//	go run ./test/stalls "$(go env GOROOT)" DIRECTORY
//	LIBNETWORK_STALLS=2000 go test -overlay DIRECTORY/overlay.json PACKAGE
//
// A goroutine then sleeps for 0.05 to 26 ms before one in 2000 locks and channel operations. Virtual time stands still
// meanwhile. The overlay is made from the installed toolchain's runtime and sync, which stay unchanged, so the first run
// compiles everything again. Go accepts no overlay for a toolchain that it has downloaded into its module cache.
//
// The tool "stalls" of `make long` first checks that the overlay exposes the deliberate race in testdata/race.
package main

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"log"
	"os"
	"path/filepath"
	"slices"
)

//go:embed testdata/stall.go.txt
var runtimeHook string

const syncHook = `package sync

import "runtime"

func maybeStall() { runtime.MaybeStall() }
`

// stallPoints returns the functions and methods that may stall, by their file in the standard library.
func stallPoints() map[string][]string {
	return map[string][]string{
		"runtime/chan.go":   {"chansend1", "chanrecv1", "chanrecv2", "closechan"},
		"runtime/select.go": {"selectgo"},
		"sync/mutex.go":     {"Lock"},
		"sync/rwmutex.go":   {"RLock"}, // RWMutex.Lock begins with Mutex.Lock
	}
}

func main() {
	log.SetFlags(0)
	if len(os.Args) != 3 {
		log.Fatal("usage: stalls GOROOT DIRECTORY")
	}
	if err := writeOverlay(os.Args[1], os.Args[2]); err != nil {
		log.Fatal(err)
	}
}

// writeOverlay writes overlay.json, and the files that it names, to a directory.
func writeOverlay(goroot, directory string) error {
	files := map[string][]byte{"runtime/stall.go": []byte(runtimeHook), "sync/stall.go": []byte(syncHook)}
	for name, functions := range stallPoints() {
		source, err := os.ReadFile(filepath.Join(goroot, "src", name))
		if err != nil {
			return err
		}
		if files[name], err = insertStalls(source, functions); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}

	directory, err := filepath.Abs(directory)
	if err != nil {
		return err
	}
	replace := make(map[string]string)
	for name, source := range files {
		path := filepath.Join(directory, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
			return err
		}
		if err := os.WriteFile(path, source, 0o600); err != nil {
			return err
		}
		replace[filepath.Join(goroot, "src", name)] = path
	}

	overlay, err := json.Marshal(map[string]map[string]string{"Replace": replace})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(directory, "overlay.json"), overlay, 0o600)
}

// insertStalls adds a call of maybeStall at the start of each named function. Line numbers stay the same.
func insertStalls(source []byte, functions []string) ([]byte, error) {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, "", source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}

	missing := slices.Clone(functions)
	for _, declaration := range slices.Backward(file.Decls) { // an insertion moves what follows it
		function, is := declaration.(*ast.FuncDecl)
		if !is || function.Body == nil || !slices.Contains(functions, function.Name.Name) {
			continue
		}
		start := positions.Position(function.Body.Lbrace).Offset + 1
		source = slices.Concat(source[:start], []byte(" maybeStall();"), source[start:])
		missing = slices.DeleteFunc(missing, func(name string) bool { return name == function.Name.Name })
	}

	if len(missing) > 0 {
		return nil, fmt.Errorf("this release of Go lacks the functions %q; update stallPoints", missing)
	}
	return source, nil
}
