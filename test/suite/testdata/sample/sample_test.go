// Package sample has generators with known faults, for the tests of the search.
package sample

import (
	"fmt"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func TestEveryFifthFails(t *testing.T) {
	kerneltest.PlayStories(t, kerneltest.FirstSeeds(4), func(t *testing.T, seed uint64) {
		if seed%5 == 0 {
			t.Errorf("the fault of seed %d", seed)
		}
	})
}

func TestEveryFifthCrashes(t *testing.T) {
	kerneltest.PlayStories(t, kerneltest.FirstSeeds(4), func(_ *testing.T, seed uint64) {
		if seed%5 == 0 {
			go panic(fmt.Sprint("the fault of seed ", seed))
			select {}
		}
	})
}

func TestOneInput(t *testing.T) { t.Errorf("drew %d", kerneltest.Seed(t)) }

func TestSkips(t *testing.T) {
	kerneltest.PlayStories(t, kerneltest.FirstSeeds(1), func(t *testing.T, _ uint64) { t.Skip("lacks a program") })
}
