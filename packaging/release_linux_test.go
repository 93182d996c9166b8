package packaging

import (
	"debug/buildinfo"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// wantLicenses checks the notices of an unpacked deb against the modules that its programs say they contain.
func wantLicenses(t *testing.T, root string) {
	t.Helper()
	notices, err := os.ReadFile(root + "/usr/share/doc/libnetwork-dnet/THIRD-PARTY-LICENSES")
	if err != nil {
		t.Fatal(err)
	}
	titles := make(map[string]bool)
	err = filepath.WalkDir(root, func(name string, _ fs.DirEntry, err error) error {
		if program, notGo := buildinfo.ReadFile(name); notGo == nil {
			titles["Go "+program.GoVersion] = true
			for _, module := range program.Deps {
				titles[module.Path+"@"+module.Version] = true
			}
		}
		return err
	})
	if err != nil || len(titles) < 100 {
		t.Fatalf("the programs link only %d modules: %v", len(titles), err)
	}
	for title := range titles {
		if !strings.Contains(string(notices), "\n======== "+title+": ") {
			t.Errorf("the licence of %s is missing", title)
		}
	}
	if !strings.Contains(string(notices), ": NOTICE ========") || !strings.Contains(string(notices), "Mozilla Public License") {
		t.Error("the notices lack the NOTICE files, or the text of the MPL")
	}
}

func TestReleaseRefusesBadInput(t *testing.T) {
	files := t.TempDir()
	for _, name := range []string{"go1.27.0", "go1.27rc1", "other.deb"} {
		if err := os.WriteFile(filepath.Join(files, name), []byte("#!/bin/sh\necho "+name), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for arguments, want := range map[string]string{
		"release SIGNING_KEY=a GO=" + files + "/go1.27.0":  "and this is go1.27.0",
		"release SIGNING_KEY=a GO=" + files + "/go1.27rc1": "and this is go1.27rc1",
		"release SIGNING_KEY=a EARLIER=" + files:           "is no package of dnet",
		"release SIGNING_KEY=a EARLIER=" + files + "/none": "is no directory with debs",

		"release SIGNING_KEY=":                      "name the GnuPG key",
		"release SIGNING_KEY=a ARCHITECTURES=sparc": "unknown architecture 'sparc'",
		"release SIGNING_KEY=a VERSION=0.0.9":       "VERSION 0.0.9 is neither",
		"deb MAINTAINER=somebody":                   "is not of the form",
	} {
		dir := t.TempDir()
		out, err := exec.Command("make", append([]string{"-C", "..", "OUT=" + dir}, strings.Fields(arguments)...)...).CombinedOutput()
		if written, _ := os.ReadDir(dir); err == nil || !strings.Contains(string(out), want) || len(written) > 0 {
			t.Errorf("make %s wrote %v, and ended with %v; want the error %q:\n%s", arguments, written, err, want, out)
		}
	}
}

// TestRelease checks the result of make release, as the installation page tells its users to.
func TestRelease(t *testing.T) {
	dir := os.Getenv("LIBNETWORK_RELEASE")
	if dir == "" {
		t.Skip("needs LIBNETWORK_RELEASE=DIRECTORY, which make long ONLY=packages/release sets")
	}
	const script = `
		cd "$1"
		gpg --homedir "$2" --dearmor <dnet.asc >"$2/key.gpg"
		gpgv --keyring "$2/key.gpg" SHA256SUMS.asc SHA256SUMS
		sha256sum --check --strict SHA256SUMS
		for file in *.deb *.rpm *.tar* NOTES.md; do grep -F "  $file" SHA256SUMS; done

		version=$(sed -n '1s/^# dnet //p' NOTES.md)
		grep -x '### Highlights' NOTES.md
		[ -z "$(grep -e '^## ' -e '](docs/' NOTES.md)" ]

		gpgv --keyring "$2/key.gpg" --output "$2/Release" apt/dists/stable/InRelease
		for architecture in $(sed -n 's/^Architectures: //p' "$2/Release"); do
			deb=libnetwork-dnet_${version}_$architecture.deb
			index=main/binary-$architecture/Packages
			grep "^ $(sha256sum <"apt/dists/stable/$index" | cut -c 1-64) .* $index\$" "$2/Release"
			grep -Fx "Filename: pool/main/$deb" "apt/dists/stable/$index"
			[ "$architecture" != "$(go env GOHOSTARCH)" ] || [ "$(grep -c ^Filename: "apt/dists/stable/$index")" = 2 ] # with the previous release
			grep -x "SHA256: $(sha256sum <"$deb" | cut -c 1-64)" "apt/dists/stable/$index"
			dpkg-deb --extract "$deb" "$2/$architecture"
			go version -m "$2/$architecture/usr/libexec/dnet/dnetd" | grep "GOARCH=$architecture"

			for system in linux darwin; do
				client=dnet-client_${version}_${system}_$architecture
				tar -xf "$client".tar* -C "$2"
				[ "$(go version -m "$2/$client"/dnet* | grep -c -e "GOOS=$system" -e "GOARCH=$architecture")" = 4 ]
			done
		done
		"$2/$(go env GOHOSTARCH)/usr/bin/dnet" --version | grep -Fw "$version"`
	if out, err := exec.Command("sh", "-eux", "-c", script, "sh", dir, t.TempDir()).CombinedOutput(); err != nil {
		t.Errorf("%v:\n%s", err, out)
	}
}
