package mounted

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// BenchmarkUnchangedMount does what "ps" does on both machines for a writable mount with 30,000 unchanged files.
func BenchmarkUnchangedMount(b *testing.B) {
	check := func(err error) {
		if err != nil {
			b.Fatal(err)
		}
	}

	// One directory stands for both the checkout and the host's copy.
	directory, state := b.TempDir(), b.TempDir()
	roots := []string{filepath.Join(directory, "site")}

	var paths []string
	for i := range 30_000 {
		paths = append(paths, filepath.Join(roots[0], fmt.Sprintf("a%d/b%d/file%d.php", i/400, i/20, i)))
		check(os.MkdirAll(filepath.Dir(paths[i]), 0o755))
		check(os.WriteFile(paths[i], []byte(paths[i]), 0o644))
	}

	compare := func() Difference {
		laptop, host := &Store{State: state + "/laptop"}, &Store{State: state + "/host"}

		_, err := host.Scan(Query{Directory: directory, Copied: roots, StopsAtData: true})
		check(err)
		originals, err := laptop.Scan(Query{Directory: directory, Copied: roots, Listed: roots, Named: paths})
		check(err)
		originals.MarkAsRelocated()

		known := originals.SumTrees()
		copies, err := host.Scan(Query{Directory: directory, Copied: roots, Recorded: roots, Known: known})
		check(err)
		check(copies.Expand(&originals, known))
		host.DescribeSources(SourceQuery{Directory: directory, Roots: roots})

		originals.AskGit(b.Context(), &copies)
		Differing(&originals, &copies, roots[0])
		PrivateFiles(&originals, &copies, roots[0])

		return Compare(&originals, &copies, roots[0])
	}

	host := &Store{State: state + "/host"}
	report, err := host.Scan(Query{Directory: directory, Copied: roots})
	check(err)
	laptop, err := (&Store{State: state + "/laptop"}).Scan(Query{Directory: directory, Copied: roots})
	check(err)
	check(host.Stage(Batch{Directory: directory, Changes: Compare(&laptop, &report, roots[0]).Changes}, nil))

	time.Sleep(settleTime)
	compare()

	for b.Loop() {
		compare()
	}
}
