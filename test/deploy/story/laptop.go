package story

import (
	"maps"
	"strings"
)

// Laptop is a Site whose commands run in a checkout outside the cluster. Its Up names an env file, and its DeployNeighbour
// deploys a second target of the same checkout.
type Laptop interface {
	// UseCompose chooses one of two releases of Compose for the following commands.
	UseCompose(isNewest bool)
	// RunWithoutEnvFile runs a verb of dnet compose without the flag --env-file.
	RunWithoutEnvFile(verb string, words ...string) (output string, ok bool)
	// RunAsOtherProject runs a verb of dnet compose with another value of --project-name.
	RunAsOtherProject(verb string, words ...string) (output string, ok bool)
}

// ReadFiles returns the files below a project's directory, which need not exist. It leaves out the Compose files, and the
// file that names the directory's owner.
func ReadFiles(directory string) map[string]string {
	found := readTree(directory, ".")
	maps.DeleteFunc(found, func(path, _ string) bool {
		return strings.HasPrefix(path, "compose.") || path == ".dnet-compose-project"
	})

	return found
}

// changeCompose gives the next command of a Laptop one of its releases of Compose. The pattern is out of step with the commands
// of an edit, so that either release meets the containers of the other, and its own.
func (s *story) changeCompose() {
	if laptop, isLaptop := s.site.(Laptop); isLaptop {
		s.commands++
		isNewest := (uint64(s.commands)+s.seed)%5%2 == 0

		s.notef("with the newest Compose: %t", isNewest)
		laptop.UseCompose(isNewest)
	}
}

// makeMistakes runs the commands of a user who forgets a flag, and of one who tries another project name in the same
// directory. None of them may change a container, a file or a volume of either project.
func (s *story) makeMistakes() {
	laptop, isLaptop := s.site.(Laptop)
	if !isLaptop {
		return
	}

	try := func(want string, run func(string, ...string) (string, bool), verb string, words ...string) {
		s.observe(false)
		before := s.state

		output, ok := run(verb, words...)
		s.notef("%s %v: %t\n%s", verb, words, ok, output)
		if ok || !strings.Contains(output, want) {
			s.fatalf("the command is not stopped with %q", want)
		}

		s.observe(true)
		s.checkUnchanged(before, "a mistake")
		s.tally["mistakes"]++
	}

	try("project: env-file production.env", laptop.RunWithoutEnvFile, "up", "--local-images")
	try("project: env-file production.env", laptop.RunWithoutEnvFile, "restart")
	try("belongs to project "+Name, laptop.RunAsOtherProject, "up", "--yes", "--overwrite-files", "--local-images")
}
