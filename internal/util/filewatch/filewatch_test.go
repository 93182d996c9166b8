package filewatch_test

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/util/filewatch"
)

// soon is less than the time after which there is a notice without any change.
const soon = 30 * time.Second

func write(t *testing.T, path, content string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
		t.Fatal(err)
	}
}

func link(t *testing.T, target, path string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(target, path+".new"); err != nil {
		t.Fatal(err)
	}
	rename(t, path+".new", path)
}

func rename(t *testing.T, from, to string) {
	t.Helper()
	if err := os.Rename(from, to); err != nil {
		t.Fatal(err)
	}
}

func remove(t *testing.T, path string) {
	t.Helper()
	if err := os.RemoveAll(path); err != nil {
		t.Fatal(err)
	}
}

// TestWatch changes what is read at etc/file in all the ways that name services have, each
// time to the number of the step.
func TestWatch(t *testing.T) {
	for _, test := range []struct {
		name   string
		before func(t *testing.T, dir string)
		steps  []func(t *testing.T, dir string)
	}{
		{"written in place", func(t *testing.T, dir string) { write(t, dir+"/etc/file", "0") }, []func(*testing.T, string){
			func(t *testing.T, dir string) { write(t, dir+"/etc/file", "1") },
			func(t *testing.T, dir string) { write(t, dir+"/etc/file", "2") },
		}},
		{"replaced", func(t *testing.T, dir string) { write(t, dir+"/etc/file", "0") }, []func(*testing.T, string){
			func(t *testing.T, dir string) {
				write(t, dir+"/etc/new", "1")
				rename(t, dir+"/etc/new", dir+"/etc/file")
			},
			func(t *testing.T, dir string) { write(t, dir+"/etc/file", "2") },
		}},
		{"removed and made again", func(t *testing.T, dir string) { write(t, dir+"/etc/file", "0") }, []func(*testing.T, string){
			func(t *testing.T, dir string) { remove(t, dir+"/etc/file") },
			func(t *testing.T, dir string) { write(t, dir+"/etc/file", "2") },
		}},
		{"link changed", func(t *testing.T, dir string) {
			write(t, dir+"/run/a/file", "0")
			write(t, dir+"/run/b/file", "1")
			link(t, "../run/a/file", dir+"/etc/file")
		}, []func(*testing.T, string){
			func(t *testing.T, dir string) { link(t, dir+"/run/b/file", dir+"/etc/file") },
			func(t *testing.T, dir string) { write(t, dir+"/run/b/file", "2") },
			func(t *testing.T, dir string) {
				write(t, dir+"/run/b/new", "3")
				rename(t, dir+"/run/b/new", dir+"/run/b/file")
			},
		}},
		{"link of a folder changed", func(t *testing.T, dir string) {
			write(t, dir+"/run/a/file", "0")
			write(t, dir+"/run/b/file", "1")
			link(t, "a", dir+"/run/current")
			link(t, "../run/current/file", dir+"/etc/file")
		}, []func(*testing.T, string){
			func(t *testing.T, dir string) { link(t, "b", dir+"/run/current") },
			func(t *testing.T, dir string) { write(t, dir+"/run/b/file", "2") },
		}},
		{"folder of the target comes later", func(t *testing.T, dir string) {
			write(t, dir+"/run/other", "")
			link(t, dir+"/run/service/resolve/file", dir+"/etc/file")
		}, []func(*testing.T, string){
			func(t *testing.T, dir string) { write(t, dir+"/run/service/resolve/file", "1") },
			func(t *testing.T, dir string) { remove(t, dir+"/run/service") },
			func(t *testing.T, dir string) { write(t, dir+"/run/service/resolve/file", "3") },
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			test.before(t, dir)
			ctx, cancel := context.WithCancel(t.Context())
			var group sync.WaitGroup
			read := make(chan string)
			group.Go(func() {
				filewatch.Watch(ctx, dir+"/etc/file", func() {
					content, _ := os.ReadFile(dir + "/etc/file")
					select {
					case read <- string(content):
					case <-ctx.Done():
					}
				})
			})
			defer group.Wait()
			defer cancel()
			<-read
			for i, step := range test.steps {
				step(t, dir)
				want, _ := os.ReadFile(dir + "/etc/file")
				late := time.After(soon)
				for got := "none"; got != string(want); {
					select {
					case got = <-read:
					case <-late:
						t.Fatalf("step %d: no notice after which %q is read", i, want)
					}
				}
			}
		})
	}
}
