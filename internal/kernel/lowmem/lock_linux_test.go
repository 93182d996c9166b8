package lowmem_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/kernel/lowmem"
)

func TestLock(t *testing.T) {
	kerneltest.RequireRoot(t) // the limit of other users may be too low
	lowmem.Lock()
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	maps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	own := 0
	for _, match := range regexp.MustCompile(`(?m)^([0-9a-f]+-.*)\n(?s:.*?)^VmFlags:(.*)`).FindAllStringSubmatch(string(maps), -1) {
		ours := strings.HasSuffix(match[1], " "+program)
		if ours {
			own++
		}
		if locked := strings.Contains(match[2], " lo"); locked != ours {
			t.Errorf("%s: locked is %t", match[1], locked)
		}
	}
	if own == 0 {
		t.Error("the program has no mapping")
	}
}
