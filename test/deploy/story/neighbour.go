package story

import (
	"fmt"
	"maps"
	"reflect"
)

// deployNeighbour deploys a second project, which has the name in the story's Compose file. Its service has the name,
// the tag and the hosts of one of the story's. Neither project may touch the other's containers.
func (s *story) deployNeighbour() {
	const template = "name: %s\nservices:\n  %s: {image: %s, network_mode: none, stop_signal: SIGKILL, volumes: [%s]}\n"

	// A second target of the same checkout gets copies of the same files.
	var mounts string
	if s.place != OnHost {
		mounts = "'./" + Conf + ":/conf:ro'"
	}

	model := s.project.services[0]
	neighbour := project{services: []service{{name: model.name, hosts: model.hosts}}}
	s.notef("a second project with %s on %v", model.name, model.hosts)

	s.observe(false)
	before := s.state
	s.site.DeployNeighbour(fmt.Sprintf(template, DefaultName, model.name, model.image, mounts), neighbour.hosts())

	s.observe(false)
	s.checkUnchanged(before, "the second project")
	for _, host := range model.hosts {
		if found := s.state[host].Neighbours; len(found) != 1 || found[0].Started == "" {
			s.fatalf("on %s, the second project has %+v", host, found)
		}
	}
	s.tally["second projects"]++
}

// checkNeighbours checks that a command has left the second project alone.
func (s *story) checkNeighbours(before map[string]Host) {
	for host, now := range s.state {
		if was := before[host].Neighbours; !reflect.DeepEqual(now.Neighbours, was) {
			s.fatalf("on %s, the second project has changed from %+v to %+v", host, was, now.Neighbours)
		}
		if was := before[host].NeighbourFiles; !maps.Equal(now.NeighbourFiles, was) {
			s.fatalf("on %s, the second project's files have changed from %v to %v", host, was, now.NeighbourFiles)
		}
	}
}
