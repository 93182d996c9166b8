package compat

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/kernel/netns"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// TestStoredData boots a host from the data directory of each release.
func TestStoredData(t *testing.T) {
	if *record != "" {
		recordData(t, recording("data/"+*record))
		return
	}
	forEachRelease(t, func(t *testing.T, r recording) {
		d := r.boot(t)
		for _, fact := range r.lost(t, "data", d.storedValues()) {
			t.Errorf("a stored value is lost: %s", fact)
		}
		for _, address := range []string{"10.62.0.5", "10.62.0.20"} {
			if _, err := d.try("endpoint create shop second --ip " + address); err == nil {
				t.Errorf("the reserved address %s was allocated again", address)
			}
		}
		d.run("container create new")
		d.run("service attach new till.shop")
		kerneltest.Serve(t, strings.TrimSpace(d.run("sandbox key new")), "till", 80)
		if answer, err := kerneltest.Ask(d.namespace, "tcp", "10.62.0.254:8062", kerneltest.Limit); !strings.HasPrefix(answer, "till") {
			t.Errorf("the stored endpoint's published port answers %q, %v", answer, err)
		}
	})
}

func forEachRelease(t *testing.T, test func(*testing.T, recording)) {
	t.Helper()
	entries, err := os.ReadDir("testdata/data")
	if err != nil || len(entries) == 0 {
		t.Fatalf("no recorded releases: %v", err)
	}
	for _, entry := range entries {
		t.Run(entry.Name(), func(t *testing.T) { test(t, recording("data/"+entry.Name())) })
	}
}

// TestEachReleaseIsRecorded looks for the data of each release that has a heading in the changelog, except for the first.
func TestEachReleaseIsRecorded(t *testing.T) {
	changelog, err := os.ReadFile("../../CHANGELOG.md")
	check(t, err)

	headings := regexp.MustCompile(`(?m)^## (\d+\.\d+\.\d+) `).FindAllStringSubmatch(string(changelog), -1)
	if len(headings) < 2 {
		t.Fatal("the changelog has no earlier release")
	}
	for _, heading := range headings[1:] {
		if _, err := os.Stat(recording("data/" + heading[1]).path("data.zip")); err != nil {
			t.Errorf("record release %s, as the package comment says: %v", heading[1], err)
		}
	}
}

func (r recording) boot(t *testing.T) *daemon {
	archive, err := zip.OpenReader(r.path("data.zip"))
	check(t, err)
	dir := t.TempDir()
	check(t, errors.Join(os.CopyFS(dir, archive), archive.Close()))
	return startDaemon(t, dir)
}

func (d *daemon) storedValues() (facts []string) {
	for _, command := range []string{
		"network inspect bridge", "network inspect shop", "network inspect vault", "endpoint inspect till.shop",
		"sandbox ls --format json", "service inspect pool.shop", "policy ls --format json", "service inspect media.shop", "service inspect near.shop",
		"service inspect six.shop",
	} {
		out, err := d.try(command)
		if err != nil {
			d.t.Log(err) // a break if the release has recorded values
		}
		walkJSON(out, func(path string, value any) {
			if text := fmt.Sprint(value); !strings.HasPrefix(text, "/") { // paths differ between runs
				facts = append(facts, fmt.Sprintf("%s: %s %q", command, path, text))
			}
		})
	}
	return facts
}

func recordData(t *testing.T, r recording) {
	testhost.Reserve(t, 2)
	dir := t.TempDir()
	d := startDaemon(t, dir)
	d.run("network create shop --subnet 10.62.0.0/24 --gateway 10.62.0.254 --ip-range 10.62.0.0/26 --aux-address printer=10.62.0.5" +
		" --ipv6 --subnet fd62::/64 --label team=sales -o com.docker.network.driver.mtu=1380")
	d.run("network create vault --internal --subnet 10.63.0.0/24 -o com.docker.network.bridge.name=vault0")
	d.run("endpoint create shop till --ip 10.62.0.20 --mac 02:00:00:00:62:20 --alias checkout --label role=till -p 8062:80")
	d.run("container create --external pending --hostname pending")
	d.run("container create running")
	d.run("network connect vault running")
	d.outputs([]string{"service create pool.shop", "policy create db.vault --to role=db --from role=app --port 5432"}) // not in every release
	d.outputs([]string{                                                                                                // the options of record format 5
		"service create media.shop --publish 20000-20099:30000-30099/udp",
		"policy create build.shop --egress --for role=build --allow example.org:443 --allow lookup:example.net --allow network:vault,role=db --keep-open 1h",
	})
	d.outputs([]string{"service create near.shop --prefer-local"})                                    // of format 6
	d.outputs([]string{"service create six.shop --publish [::]:8063:80 --session-affinity ClientIP"}) // of format 7
	key := strings.TrimSpace(d.run("sandbox key running"))
	d.stop()
	check(t, netns.Delete(key)) // as a reboot does

	var content bytes.Buffer
	archive := zip.NewWriter(&content)
	check(t, errors.Join(archive.AddFS(os.DirFS(dir)), archive.Close()))
	check(t, os.MkdirAll(r.path(""), 0o755))
	check(t, os.WriteFile(r.path("data.zip"), content.Bytes(), 0o644))
	r.write(t, "data.txt", r.boot(t).storedValues())
}
