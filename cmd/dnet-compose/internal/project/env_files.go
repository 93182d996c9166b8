package project

import (
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
)

// OptKeepDotenv is a service's option in compose.hosts. With it, its env_file means the default .env although the target has env
// files of its own.
const OptKeepDotenv = "keep-dotenv"

// EnvReplacement puts a target's env files in the place of the default .env, in the key env_file of the services.
type EnvReplacement struct {
	// Defaults are the paths of the default .env, and Own those of the target's files.
	Defaults, Own []string
}

func (r EnvReplacement) isDefault(file types.EnvFile) bool {
	return slices.Contains(r.Defaults, file.Path)
}

// apply returns a service's env files after the replacement.
func (r EnvReplacement) apply(files []types.EnvFile) []types.EnvFile {
	return lists.FlatMap(files, func(file types.EnvFile) []types.EnvFile {
		if !r.isDefault(file) {
			return []types.EnvFile{file}
		}

		return lists.Map(r.Own, func(path string) types.EnvFile { return types.EnvFile{Path: path, Required: true, Format: file.Format} })
	})
}

// ListEnvReplaced returns the services whose env files a replacement changes.
func (p *Project) ListEnvReplaced(r EnvReplacement) []string {
	isDefaultAlone := len(r.Own) == 1 && slices.Contains(r.Defaults, r.Own[0])

	return lists.Filter(p.All(), func(name string) bool {
		namesDefault := slices.ContainsFunc(p.Services[name].EnvFiles, r.isDefault)
		return namesDefault && len(r.Own) > 0 && !isDefaultAlone && !p.HasServiceOption(name, OptKeepDotenv)
	})
}

// envFile spells out the key required, which the loader's own type omits.
type envFile struct {
	Path     string `yaml:"path"`
	Required bool   `yaml:"required"`
	Format   string `yaml:"format,omitempty"`
}

type serviceEnvFiles struct {
	EnvFiles Replaced[[]envFile] `yaml:"env_file"`
}

// EncodeEnvReplacement returns a Compose file that carries out a replacement.
func (p *Project) EncodeEnvReplacement(r EnvReplacement) ([]byte, error) {
	services := map[string]serviceEnvFiles{}
	for _, name := range p.ListEnvReplaced(r) {
		var files []envFile
		for _, file := range r.apply(p.Services[name].EnvFiles) {
			// Compose refuses a path that is listed twice, and the later one wins.
			files = slices.DeleteFunc(files, func(earlier envFile) bool { return earlier.Path == file.Path })
			files = append(files, envFile{Path: file.Path, Required: bool(file.Required), Format: file.Format})
		}
		services[name] = serviceEnvFiles{EnvFiles: Replaced[[]envFile]{Value: files}}
	}

	return EncodeComposeFile(map[string]map[string]serviceEnvFiles{"services": services})
}
