package main

import (
	"go/build"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// testPackage is a directory with test files.
type testPackage struct {
	// module is the directory of its go.mod.
	module string
	// hasMain says that it has a TestMain, as every package that uses the kernel does.
	hasMain bool
	// needsLong says that some of its tests run only in the long test suite.
	needsLong bool
	// tests are the tests and fuzz targets of a build without the race detector, and raceTests those of a build with it.
	tests, raceTests []string
	// unbuilt are the tests that build constraints exclude from both, except those that run under Wine.
	unbuilt []string
}

// testTree holds the test packages of all modules, by directory.
type testTree map[string]*testPackage

// readTree finds the tests in the source, so that it also sees those that no `go test` of the suite builds.
func readTree(root string) (testTree, error) {
	tree := make(testTree)
	declaration := regexp.MustCompile(`(?m)^func ((?:Test|Fuzz)\w*)\(\w+ \*testing\.[TFM]\)`)
	callOfNeedLong := regexp.MustCompile(`(?m)^\s*kerneltest\.NeedLong\(`)
	err := fs.WalkDir(os.DirFS(root), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && name != "." && holdsNoTests(name, entry):
			return fs.SkipDir
		case !strings.HasSuffix(name, "_test.go"):
			return nil
		}
		text, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			return err
		}
		var names []string
		for _, match := range declaration.FindAllSubmatch(text, -1) {
			names = append(names, string(match[1]))
		}
		dir := path.Dir(name)
		if tree[dir] == nil {
			tree[dir] = &testPackage{module: moduleOf(root, dir)}
		}
		if callOfNeedLong.Match(text) {
			tree[dir].needsLong = true
		}
		return tree[dir].add(filepath.Join(root, name), names)
	})
	return tree, err
}

func holdsNoTests(name string, dir fs.DirEntry) bool {
	return name == "bin" || dir.Name() == "testdata" || strings.HasPrefix(dir.Name(), ".")
}

// add records the test functions of one file.
func (p *testPackage) add(file string, names []string) error {
	if i := slices.Index(names, "TestMain"); i >= 0 {
		p.hasMain, names = true, slices.Delete(names, i, i+1)
	}
	withRace := build.Default
	withRace.BuildTags = []string{"race"}
	plain, err := build.Default.MatchFile(filepath.Split(file))
	if err != nil {
		return err
	}
	race, err := withRace.MatchFile(filepath.Split(file))
	if err != nil {
		return err
	}
	if plain {
		p.tests = append(p.tests, names...)
	}
	if race {
		p.raceTests = append(p.raceTests, names...)
	}
	if !plain && !race && !runsUnderWine(file) {
		p.unbuilt = append(p.unbuilt, names...)
	}
	return nil
}

func moduleOf(root, dir string) string {
	for ; dir != "."; dir = path.Dir(dir) {
		if _, err := os.Stat(filepath.Join(root, dir, "go.mod")); err == nil {
			break
		}
	}
	return dir
}
