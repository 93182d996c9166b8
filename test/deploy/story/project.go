// Package story generates the life of a Compose project on three hosts: edits, each followed by dnet compose up, which may be
// interrupted or fail. It checks the outcome against rules that hold for every deployment. Simulated and real hosts run the same stories.
package story

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Hosts are the names of the hosts. The command runs on the first.
func Hosts() []string { return []string{"host1", "host2", "host3"} }

// Names that every implementation of Site must use.
const (
	// Name is the name of the project.
	Name = "app"
	// Bad is the content of an image or a secret whose containers fail their health check.
	Bad = "bad"
	// Secret is a file that is mounted by itself, rather than as part of a directory.
	Secret = "secret"
	// Conf is a mounted directory.
	Conf = "conf"
	// State is a directory in Conf that a profile mounts writable.
	State = Conf + "/state"
)

// service is a service of the project.
type service struct {
	name  string
	hosts []string
	// image is the service's image tag. version is the value of an environment variable.
	image          string
	version, scale int
	// volume is the key of its volume, or empty. label is a label of that volume.
	volume string
	label  int
	port   int

	mountsFiles, startsFirst bool
	// parallelism matters only with startsFirst.
	parallelism int
	traits
}

// project is what the user has in the project's directory.
type project struct {
	services []service
	// files maps paths in the directory to their contents.
	files map[string]string
}

func (p project) clone() project {
	return project{slices.Clone(p.services), maps.Clone(p.files)}
}

func (p project) service(name string) *service {
	if i := slices.IndexFunc(p.services, func(s service) bool { return s.name == name }); i >= 0 {
		return &p.services[i]
	}
	return nil
}

// command writes a unique ID into a volume when it is first used, and then serves the version.
const command = `[sh, -c, 'for d in /data /scratch; do test ! -d $$d || test -s $$d/id || cat /proc/sys/kernel/random/uuid >$$d/id; done; exec httpd -f -p 80']`

// compose returns the Compose file.
func (p project) compose() string {
	var out, volumes strings.Builder
	fmt.Fprintf(&out, "name: %s\nservices:\n  tool: {image: one, profiles: [tools], volumes: [./%s:/state]}\n", DefaultName, State)
	out.WriteString(p.composeJob())
	for _, s := range p.services {
		fmt.Fprintf(&out, "  %s:\n    image: %s\n    command: %s\n    restart: always\n    scale: %d\n", s.name, s.image, command, s.scale)
		fmt.Fprintf(&out, "    environment: {VERSION: '%d'}\n", s.version)
		fmt.Fprintf(&out, "    healthcheck: {test: '! grep -qsx %s /version /secret', interval: 1s, retries: 3}\n", Bad)
		out.WriteString(p.composeTraits(s))
		var mounts []string
		if s.hasScratch {
			mounts = append(mounts, Scratch)
		}
		if s.volume != "" {
			mounts = append(mounts, s.volume+":/data")
			fmt.Fprintf(&volumes, "  %s: {labels: {edition: '%d'}}\n", s.volume, s.label)
		}
		if s.mountsFiles {
			mounts = append(mounts, "./"+Conf+":/conf:ro", "./"+Secret+":/secret:ro")
		}
		fmt.Fprintf(&out, "    volumes: [%s]\n", strings.Join(mounts, ", "))
		if s.port != 0 {
			fmt.Fprintf(&out, "    ports: ['%d:80']\n", s.port)
		}
	}
	if volumes.Len() > 0 {
		out.WriteString("volumes:\n" + volumes.String())
	}
	return out.String()
}

// hosts returns compose.hosts.
func (p project) hosts() string {
	var out strings.Builder
	for _, host := range Hosts() {
		out.WriteString(host)
		for _, s := range p.services {
			if slices.Contains(s.hosts, host) {
				out.WriteString(" " + s.name)
			}
		}
		out.WriteString("\n")
	}
	for _, s := range p.services {
		if s.startsFirst {
			fmt.Fprintf(&out, "service %s: start-first parallelism=%d\n", s.name, s.parallelism)
		}
		if s.startsFirst && s.parallelism != 1 {
			fmt.Fprintf(&out, "service %s: monitor=2s\n", s.name)
		}
	}
	return out.String()
}
