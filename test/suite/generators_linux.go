package main

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// The search runs one generator of each lane at a time. The tests of the second lane mostly wait.
const (
	simulatedLane = "simulated"
	realLane      = "real"
)

// generator is a top-level test that draws its input from a seed.
type generator struct {
	testID
	// lane is realLane if the test's package uses the kernel or starts processes.
	lane string
	// playsStories is true if the test takes a list of seeds, and plays each in a subtest of that name.
	playsStories bool
}

// String returns the name by which ONLY selects the generator.
func (g generator) String() string { return g.Package + ":" + g.Test }

// findGenerators reads the generators from the source, so that a new one needs no entry in a list. Those that play stories
// come first.
func findGenerators(root string, tree testTree) ([]generator, error) {
	playsStories := regexp.MustCompile(`(?m)^\s*kerneltest\.PlayStories(AtOnce)?\(`)
	drawsInput := regexp.MustCompile(`\b(kerneltest\.Seed|rapid\.(Make)?Check|storetest\.Run)\(`)

	var stories, others []generator
	for _, dir := range slices.Sorted(maps.Keys(tree)) {
		functions, err := readFunctions(filepath.Join(root, dir))
		if err != nil {
			return nil, err
		}

		lane := simulatedLane
		if tree[dir].hasMain {
			lane = realLane
		}

		ofStories, ofOthers := listCallers(functions, playsStories), listCallers(functions, drawsInput)
		for _, test := range tree[dir].tests {
			g := generator{testID{dir, test}, lane, ofStories[test]}
			if g.playsStories {
				stories = append(stories, g)
			} else if ofOthers[test] {
				others = append(others, g)
			}
		}
	}

	return append(stories, others...), nil
}

// readFunctions returns the text of the functions and methods in a directory's test files, by name.
func readFunctions(dir string) (map[string]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}

	declaration := regexp.MustCompile(`^(?:\([^)]*\) )?(\w+)`)
	functions := make(map[string]string)
	for _, entry := range entries {
		if !strings.HasSuffix(entry.Name(), "_test.go") {
			continue
		}

		source, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		if err != nil {
			return nil, err
		}
		for _, text := range strings.Split(string(source), "\nfunc ")[1:] {
			if match := declaration.FindStringSubmatch(text); match != nil {
				functions[match[1]] += text
			}
		}
	}

	return functions, nil
}

// listCallers returns the set of the functions that contain a call, directly or through other functions of the package.
func listCallers(functions map[string]string, call *regexp.Regexp) map[string]bool {
	callers := make(map[string]bool)

	for calls := []*regexp.Regexp{call}; len(calls) > 0; calls = calls[1:] {
		for name, text := range functions {
			if callers[name] || !calls[0].MatchString(text) {
				continue
			}

			callers[name] = true
			if !strings.HasPrefix(name, "Test") {
				calls = append(calls, regexp.MustCompile(`\b`+name+`\(`))
			}
		}
	}

	return callers
}

// selectGenerators returns the generators that the names select. A name is that of a lane, a package or a generator. Without
// names, it returns all.
func selectGenerators(all []generator, names []string) ([]generator, error) {
	if len(names) == 0 {
		return all, nil
	}

	isNamed := func(g generator, name string) bool { return name == g.lane || name == g.Package || name == g.String() }
	for _, name := range names {
		if !slices.ContainsFunc(all, func(g generator) bool { return isNamed(g, name) }) {
			return nil, fmt.Errorf("%q selects no generator; list them with: go run ./test/suite generators", name)
		}
	}

	return slices.DeleteFunc(slices.Clone(all), func(g generator) bool {
		return !slices.ContainsFunc(names, func(name string) bool { return isNamed(g, name) })
	}), nil
}
