package images

import (
	"encoding/json"
	"testing"
)

// BuildKit keeps an image's layers and creation time if only an instruction such as HEALTHCHECK has changed.
func TestSameImage(t *testing.T) {
	image := func(id, config string) (out *Image) {
		text := `{"Id": "` + id + `", "Created": "2026-01-01T00:00:00Z", "RootFS": {"Layers": ["a"]}, "Config": {` + config + `}}`
		if err := json.Unmarshal([]byte(text), &out); err != nil {
			t.Fatal(err)
		}
		return out
	}
	configs := []string{
		``, `"Env": ["A=1"]`, `"Cmd": ["a"]`, `"Entrypoint": ["a"]`, `"Shell": ["a"]`, `"User": "a"`, `"WorkingDir": "/a"`,
		`"Labels": {"a": "1"}`, `"Volumes": {"/a": {}}`, `"ExposedPorts": {"80/tcp": {}}`, `"StopSignal": "SIGQUIT"`,
		`"Healthcheck": {"Test": ["CMD", "a"]}`, `"Healthcheck": {"Test": ["CMD", "b"]}`, `"Healthcheck": {"Test": ["CMD", "a"], "Interval": 1}`,
	}
	for _, one := range configs {
		for _, other := range configs {
			if got := image("classic", one).Same(image("containerd", other)); got != (one == other) {
				t.Errorf("Same is %t for {%s} and {%s}", got, one, other)
			}
		}
	}
	// Some releases of Docker list the empty settings, and others omit them.
	if !image("old", `"Hostname": "", "Cmd": null, "Env": [], "Labels": {}, "Healthcheck": null`).Same(image("new", "")) {
		t.Error("empty settings differ from missing ones")
	}
}

// Hosts store fingerprints, so every release must compute the same ones.
func TestFingerprintIsStable(t *testing.T) {
	const want = "407cccbc2c62ffcf735679bffff2e658733a04e54b009d2d6b33bc6aafef6ac6"

	image := imageWithLayers("a", "b")
	image.Architecture = "amd64"
	image.Created = "2026-01-01T01:00:00+01:00"
	image.Config.Env = []string{"A=1"}

	if got := image.Fingerprint(); got != want {
		t.Errorf("the fingerprint is %s", got)
	}
}

func TestChoiceOfAnImageWithoutLayersIsDropped(t *testing.T) {
	stored, _ := Encode(Record{Choices: []Choice{{Version: Version{Image: new(Image).Fingerprint()}}, {Version: Version{Image: "other"}}}})

	if record, err := Decode[Record](stored); err != nil || len(record.Choices) != 1 || record.Choices[0].Image != "other" {
		t.Errorf("the record has the choices %v: %v", record.Choices, err)
	}
}
