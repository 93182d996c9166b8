package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// foundFile lists the seeds with which the search has found a fault. The release check plays them.
const foundFile = "test/suite/found.txt"

// readFound returns the request that plays the seeds of foundFile, given its text.
func readFound(text string, all []generator) (searchRequest, error) {
	r := searchRequest{seeds: make(map[generator][]uint64)}

	for number, line := range strings.Split(text, "\n") {
		entry, _, _ := strings.Cut(line, "#")
		fields := strings.Fields(entry)
		if len(fields) == 0 {
			continue
		}

		i := slices.IndexFunc(all, func(g generator) bool { return g.String() == fields[0] })
		if i < 0 || len(fields) != 2 {
			return r, fmt.Errorf("%s:%d: want the name of a generator, and its seeds", foundFile, number+1)
		}
		seeds, err := kerneltest.ParseSeeds(fields[1])
		if err != nil {
			return r, fmt.Errorf("%s:%d: %w", foundFile, number+1, err)
		}

		g := all[i]
		if r.seeds[g] == nil {
			r.generators = append(r.generators, g)
		}
		r.seeds[g] = append(r.seeds[g], seeds...)
	}

	return r, nil
}

// addFound appends the failed seeds to foundFile, so that the release check fails until they pass.
func addFound(out io.Writer, all []*searcher) error {
	var lines string
	for _, g := range all {
		for _, seed := range g.failed {
			lines += fmt.Sprintln(g, seed)
		}
	}
	if lines == "" {
		return nil
	}

	_, _ = fmt.Fprintf(out, "Adding the failed seeds to %s. Commit them with the fix.\n", foundFile)
	return appendToFile(foundFile, lines)
}

// runSearchCommand runs the commands "generators", "search" and "found". With the argument "lanes", the last two only check their
// input, and print the lane of each generator that they would run.
func runSearchCommand(ctx context.Context, out io.Writer, tree testTree, arguments []string) error {
	all, err := findGenerators(".", tree)
	if err != nil {
		return err
	}
	if arguments[0] == "generators" {
		for _, g := range all {
			_, _ = fmt.Fprintf(out, "%-10s %s\n", g.lane, g)
		}
		return nil
	}

	request, err := readRequest(arguments[0], all)
	if err != nil {
		return err
	}
	if slices.Equal(arguments[1:], []string{"lanes"}) {
		for _, g := range request.generators {
			_, _ = fmt.Fprintln(out, g.lane)
		}
		return nil
	}

	results, err := request.run(ctx, out)
	if request.seeds == nil {
		err = errors.Join(err, addFound(out, results))
	}

	return errors.Join(err, request.summarize(out, results))
}

func readRequest(command string, all []generator) (searchRequest, error) {
	if command == "search" {
		return readSearchRequest(all)
	}

	text, err := os.ReadFile(foundFile)
	if err != nil {
		return searchRequest{}, err
	}
	return readFound(string(text), all)
}
