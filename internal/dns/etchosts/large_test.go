package etchosts_test

import (
	"bytes"
	"runtime"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/dns/etchosts"
)

// largest is the size of the largest file that is read, in bytes.
const largest = 1 << 20

// largeFiles are what a container may fill its file with to keep us busy, each as large as
// may be.
func largeFiles(t testing.TB) map[string][]byte {
	t.Helper()
	fill := func(before, piece, after string) []byte {
		n := (largest - len(before) - len(after)) / len(piece)
		return []byte(before + strings.Repeat(piece, n) + after)
	}
	const begin, end = "# libnetwork: begin: these lines follow the container's networks; what you change stays\n", "# libnetwork: end 01234567\n"
	return map[string][]byte{
		"empty lines":       fill("", "\n", ""),
		"one-byte lines":    fill("", "a\n", ""),
		"comments":          fill("", "#\n", ""),
		"one comment":       fill("#", "#", ""),
		"zeros":             fill("", "\x00", ""),
		"no UTF-8":          fill("", "\xff\n", ""),
		"our address":       fill("", "172.17.0.2 a\n", ""),
		"our line":          fill("", "172.17.0.2\tweb.example web\n", ""),
		"a line of names":   fill("172.17.0.2", " a", ""),
		"addresses":         fill("", "::1 a\n", ""),
		"no addresses":      fill("", "::1::1 a\n", ""),
		"a long address":    fill("", "1", " a"),
		"blanks":            fill("", " ", "a"),
		"ends":              fill(begin, "# libnetwork: end\n", end),
		"begins":            fill("", begin, end),
		"marks in a line":   fill("", "# libnetwork: end ", ""),
		"hashes":            fill(begin+"# libnetwork: end", " 01234567", "\n"),
		"lines among ours":  fill(begin, "::\ta\n", end),
		"blocks":            fill("", begin+"::\ta\n"+end, ""),
		"marks among lines": fill(begin, "::\ta\n"+end, ""),
	}
}

// TestLargeFilesTakeLittle: a few copies of the file are all the memory that an update takes,
// and it does its work all the same.
func TestLargeFilesTakeLittle(t *testing.T) {
	entries := []etchosts.Entry{web, web6}
	for name, content := range largeFiles(t) {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		got, err := etchosts.Update(content, entries)
		runtime.ReadMemStats(&after)
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if used := after.TotalAlloc - before.TotalAlloc; used > 10*largest {
			t.Errorf("%s: took %d bytes", name, used)
		}
		if !bytes.Contains(got, []byte("172.17.0.2\tweb.example web\n")) || !bytes.Contains(got, []byte("fd00::2\tweb.example web\n")) {
			t.Errorf("%s: the container's addresses are missing", name)
		}
		if again := updateBytes(t, got, entries); !bytes.Equal(again, got) {
			t.Errorf("%s: the same entries again changed %d bytes to %d", name, len(got), len(again))
		}
	}
}

// BenchmarkUpdate has what is the most work for us.
func BenchmarkUpdate(b *testing.B) {
	for name, content := range largeFiles(b) {
		b.Run(strings.ReplaceAll(name, " ", "-"), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, err := etchosts.Update(content, []etchosts.Entry{web, web6}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
