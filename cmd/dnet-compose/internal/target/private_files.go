package target

import (
	"context"
	"os"
	"path/filepath"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v4"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/internal/composefile"
	"github.com/docker/libnetwork/cmd/internal/declaration"
	"github.com/docker/libnetwork/cmd/internal/inputfile"
)

// ListOthersFiles returns the existing env files and secrets of the directory's other environments, except those that a loaded project
// uses too. A default .env that no environment uses is the developer's. It is included unless a service mounts it by its name.
func (s Selection) ListOthersFiles(ctx context.Context, loaded *composefile.Project) []string {
	if !s.HasFile {
		return nil
	}

	var others []string
	if development := filepath.Join(loaded.WorkingDir, ".env"); !isMounted(loaded, development) {
		others = append(others, development)
	}
	for _, name := range append([]string{""}, s.Targets...) {
		other, _ := readDirectory(Flags{Target: name}, filepath.Dir(s.Path)) // an unreadable environment names no file
		if name != s.Target && other.HasFile {
			others = append(others, other.listPrivateFiles(ctx)...)
		}
	}

	replaced := s.ChooseEnvReplacement(loaded).Defaults
	own := lists.Filter(listPrivateFilesOf(loaded), func(path string) bool { return !slices.Contains(replaced, path) })
	own = lists.Map(append(own, loaded.Sources...), mounted.Resolve)

	var found []string
	for _, path := range others {
		if _, err := os.Stat(path); err == nil && !slices.Contains(own, mounted.Resolve(path)) {
			behindLinks, _ := mounted.Rebase(mounted.Resolve(path), mounted.Resolve(loaded.WorkingDir), loaded.WorkingDir)
			found = append(found, path, behindLinks)
		}
	}

	return lists.SortUnique(found)
}

func isMounted(loaded *composefile.Project, path string) bool {
	for _, service := range loaded.AllServices() {
		if slices.ContainsFunc(service.Volumes, func(v types.ServiceVolumeConfig) bool { return v.Source == path }) {
			return true
		}
	}

	return false
}

// listPrivateFiles returns the env files and secrets of an environment whose selector lines have not been applied yet.
func (s Selection) listPrivateFiles(ctx context.Context) []string {
	directory := filepath.Dir(s.Path)

	lines, _ := s.File.ParseSelectors() // without valid lines, the defaults apply
	s.useLines(lines)

	envFiles := s.Options.EnvFiles
	if len(envFiles) == 0 {
		envFiles = []string{filepath.Join(directory, ".env")}
	}
	if len(s.Files) == 0 {
		s.Files = composefile.DefaultFiles(directory)
	}
	if len(s.Files) == 0 {
		return envFiles
	}

	options := declaration.ComposeOptions{ProjectName: s.Options.ProjectName, EnvFiles: s.Options.EnvFiles}
	if loaded, err := composefile.Load(ctx, s.Files, "", options); err == nil {
		return slices.Concat(envFiles, listPrivateFilesOf(loaded))
	}

	// That environment's variables may not be set in this checkout, so read the files without them.
	return slices.Concat(envFiles, lists.FlatMap(s.Files, func(file string) []string { return listLiteralFiles(file, filepath.Dir(s.Files[0])) }))
}

// listPrivateFilesOf returns the files of a project's keys env_file and secrets.
func listPrivateFilesOf(loaded *composefile.Project) (paths []string) {
	for _, service := range loaded.AllServices() {
		paths = append(paths, lists.Map(service.EnvFiles, func(file types.EnvFile) string { return file.Path })...)
	}
	for _, secret := range loaded.Secrets {
		paths = append(paths, secret.File)
	}

	return lists.Filter(paths, func(path string) bool { return path != "" })
}

// listLiteralFiles is listPrivateFilesOf for the text of one Compose file, without its variables and the files that it includes.
func listLiteralFiles(file, directory string) []string {
	var document struct {
		Services map[string]struct {
			EnvFile yaml.Node `yaml:"env_file"`
		}
		Secrets map[string]struct{ File string }
	}

	text, _ := inputfile.Read(file, nil, inputfile.MaxSize) // a file that is missing or invalid names nothing
	_ = yaml.Unmarshal(text, &document)

	var names []string
	for _, secret := range document.Secrets {
		names = append(names, secret.File)
	}
	for _, service := range document.Services {
		for _, item := range append([]*yaml.Node{&service.EnvFile}, service.EnvFile.Content...) {
			var long struct{ Path string }
			if item.Decode(&long) != nil { // it uses the short syntax
				_ = item.Decode(&long.Path)
			}
			names = append(names, long.Path)
		}
	}

	names = lists.Filter(names, func(name string) bool { return name != "" })

	return lists.Map(names, func(name string) string { return resolvePath(directory, name) })
}
