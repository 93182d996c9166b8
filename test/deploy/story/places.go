package story

import (
	"maps"
	"math/rand/v2"
	"strings"
)

// Place says where a story's checkout is.
type Place string

// The places of a checkout. In all but OnHost, compose.hosts names the project's directory.
const (
	// OnHost and InNamedDirectory are the project's directory on the first host.
	OnHost           Place = "a checkout on a host"
	InNamedDirectory Place = "a checkout in the named directory"
	// OnLaptop is a machine outside the cluster, which gets the files and images that the story gives to the first host.
	OnLaptop Place = "a checkout on a laptop"
)

// DeploymentSite is a Site whose checkout can be in any place. Its Up names an env file.
type DeploymentSite interface {
	Site
	// PlaceCheckout is called once, before anything else.
	PlaceCheckout(Place)
	// DeployNeighbour deploys the project DefaultName, with a Compose file and a compose.hosts. It is in another directory for
	// OnHost, and otherwise a second target of the checkout.
	DeployNeighbour(file, hosts string)
	// UseCompose chooses one of two releases of Compose for the following commands.
	UseCompose(isNewest bool)
	// RunWithoutEnvFile runs a verb of dnet compose without the flag --env-file.
	RunWithoutEnvFile(verb string, words ...string) (output string, ok bool)
	// RunAsOtherProject runs a verb of dnet compose with another value of --project-name.
	RunAsOtherProject(verb string, words ...string) (output string, ok bool)
}

// ReadFiles returns the files below a project's directory, which need not exist. It leaves out the Compose files, the env
// file, and the file that names the directory's owner.
func ReadFiles(directory string) map[string]string {
	found := readTree(directory, ".")
	maps.DeleteFunc(found, func(path, _ string) bool {
		return strings.HasPrefix(path, "compose.") || path == "production.env" || path == ".dnet-compose-project"
	})

	return found
}

// drawPlace chooses the place of the checkout. It has random numbers of its own, so that a seed has the same edits in any place.
func (s *story) drawPlace() {
	places := []Place{OnHost, InNamedDirectory, OnLaptop}
	s.place = places[rand.New(rand.NewPCG(s.seed, 9)).IntN(len(places))]

	s.notef("%s", s.place)
	s.tally[string(s.place)]++
	s.site.PlaceCheckout(s.place)
}

// changeCompose gives the next command one of two releases of Compose. The pattern is out of step with the commands of an edit, so
// that either release meets the containers of the other, and its own.
func (s *story) changeCompose() {
	s.commands++
	isNewest := (uint64(s.commands)+s.seed)%5%2 == 0

	s.notef("with the newest Compose: %t", isNewest)
	s.site.UseCompose(isNewest)
}

// makeMistakes runs the commands of a user who forgets a flag, and of one who tries another project name in the same
// directory. None of them may change a container, a file or a volume of either project.
func (s *story) makeMistakes() {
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

	try("project: env-file production.env", s.site.RunWithoutEnvFile, "up", "--local-images")
	try("project: env-file production.env", s.site.RunWithoutEnvFile, "restart")
	if s.place != OnHost { // there, several names may share the directory
		try("belongs to project "+Name, s.site.RunAsOtherProject, "up", "--yes", "--overwrite-files", "--local-images")
	}
}
