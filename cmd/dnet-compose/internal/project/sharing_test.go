package project

import (
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
)

// TestWhatAnotherTargetWouldShare lists the files for which up must read the other projects' records.
func TestWhatAnotherTargetWouldShare(t *testing.T) {
	const (
		withVolume  = "services: {db: {image: x, volumes: ['data:/data']}}\nvolumes: "
		withNetwork = "services: {db: {image: x, networks: [n]}}\nnetworks: "
	)
	withMount := func(mount string) string { return "services: {db: {image: x, volumes: ['" + mount + "']}}" }

	for file, want := range map[string]bool{
		withVolume + "{data: {}}":                           false,
		withVolume + "{data: {name: rows}}":                 true,
		withVolume + "{data: {name: rows, external: true}}": false,

		withMount("./data:/data"):                  false,
		withMount("/data"):                         false,
		withMount("/var/rows:/data"):               true,
		withMount("/var/rows:/data:ro"):            false,
		withMount("/var/log:/log"):                 false,
		withMount("/run/x:/x"):                     false,
		withMount("/etc/localtime:/etc/localtime"): false,

		withNetwork + "{n: {}}":                            false,
		withNetwork + "{n: {name: front}}":                 true,
		withNetwork + "{n: {name: front, external: true}}": false,

		withNetwork + "{n: {driver: dnet, driver_opts: {network: front}}}":                  false,
		withNetwork + "{n: {driver: dnet, driver_opts: {network: front, driver: overlay}}}": true,
	} {
		p := mustPlace(t, projecttest.Load(t, file), "a;project: directory /srv/app")
		if got := p.MayShare(); got != want {
			t.Errorf("%s\nmay share data or a network: %t", file, got)
		}
	}
}

func TestOnlyAServiceWithoutDataGoesBackFreely(t *testing.T) {
	for _, test := range []struct {
		keys, line          string
		hasData, isAllPlain bool
	}{
		{keys: ""},
		{keys: "volumes: ['/srv/conf:/conf:ro', '/var/run/docker.sock:/docker.sock', '/run/x:/x']"},
		{keys: "volumes: ['data:/data']", hasData: true},
		{keys: "volumes: ['/srv/rows:/data']", hasData: true},
		{keys: "volumes_from: [other]", hasData: true},
		{keys: "volumes: ['data:/data']", line: "service db: plain-data=/data", isAllPlain: true},
	} {
		file := "services: {other: {image: x}, db: {image: x, " + test.keys + "}}\nvolumes: {data: {}}"

		traits := mustPlace(t, projecttest.Load(t, file), "a;"+test.line).TraitsOf("db", nil)
		if traits.HasData != test.hasData || traits.HasOnlyPlainData != test.isAllPlain {
			t.Errorf("%+v has the traits %+v", test, traits)
		}
	}
}

func TestWholeDirectoryLeavesOutPrivateFiles(t *testing.T) {
	p := mustPlace(t, projecttest.Load(t, `
services:
  web: {image: x, volumes: [".:/site:ro", "./conf:/conf:ro"], secrets: [key, inside, outside]}
secrets: {key: {file: key}, inside: {file: conf/key}, outside: {file: /etc/key}}`), "a")
	p = p.WithCheckout(p.Directory(), Checkout{Directory: "/home/app", Private: []string{"/home/app/.env"}})

	projecttest.Prints(t, "the private paths", p.PrivatePaths(), "[/srv/app/.env /srv/app/key]")
}

func TestEachSelectorLineCounts(t *testing.T) {
	for text, isEmpty := range map[string]bool{
		"h1": true, "project: name shop": false, "project: file a.yaml": false, "project: env-file a.env": false, "project: profile tools": false,
	} {
		if selectors, err := (File{Text: text}).ParseSelectors(); err != nil || selectors.IsEmpty() != isEmpty {
			t.Errorf("%q gives %+v, %v", text, selectors, err)
		}
	}
}

func TestTargetNeedsANameAndADirectory(t *testing.T) {
	const name, directory = "project: name staging\n", "project: directory /srv/staging\n"

	for text, isValid := range map[string]bool{"": false, name: false, directory: false, name + directory: true, directory + name: true} {
		if _, err := (File{Target: "staging", Text: text + "h1"}).ParseSelectors(); (err == nil) != isValid {
			t.Errorf("%q: %v", text, err)
		}
	}
}
