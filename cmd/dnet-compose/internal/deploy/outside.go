package deploy

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/cmd/internal/composefile"
)

// With the line "project: directory PATH" in compose.hosts, a command can run on any machine. No host is then the local
// one: each gets copies of the files, one of a service's hosts builds its image, and one lends its daemon.

// envCheckout names the variable that makes several machines count as one checkout, as the fresh runners of a CI job.
const envCheckout = "DNET_CHECKOUT"

// relocate returns the project with its mounts in the directory that compose.hosts names. A project without that line
// stays as it is, and so does a project that is in that directory on one of its hosts.
func (p *project) relocate(ctx context.Context, scratch string) (*project, error) {
	directory := p.placement.HostDirectory
	isInPlace := directory == p.WorkingDir && slices.ContainsFunc(p.placement.Hosts, namesLocalHost)
	if directory == "" || isInPlace {
		return p, nil
	}

	text, err := p.placement.PathsFile()
	if err != nil {
		return nil, err
	}
	path := filepath.Join(scratch, "paths.yaml")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		return nil, err
	}

	moved, err := p.loadWith(ctx, path)
	if err != nil {
		return nil, err
	}

	home, _ := os.UserHomeDir() // it is only for a warning
	moved.useCheckout(directory, placement.Checkout{
		Directory:    p.WorkingDir,
		ComposeFiles: p.Files,
		Sources:      p.Sources,
		Home:         home,
	})

	return moved, nil
}

// useCheckout calls Placement.UseCheckout, for this project and for the projects that are loaded from it.
func (p *project) useCheckout(directory string, checkout placement.Checkout) {
	p.placement.UseCheckout(directory, checkout)

	load := p.loadWith
	p.loadWith = func(ctx context.Context, file string) (*project, error) {
		extended, err := load(ctx, file)
		if err == nil {
			extended.useCheckout(directory, checkout)
		}

		return extended, err
	}
}

// withUserFiles returns the project with only the user's own Compose files, without the file that relocate has added.
func (p *project) withUserFiles() *composefile.Project {
	written := *p.Project
	if checkout := p.placement.Checkout; checkout != nil && len(checkout.ComposeFiles) > 0 {
		written.Files = checkout.ComposeFiles
	}

	return &written
}

// newLocalAgent returns this machine's agent, which the caller must close. It uses no sudo in a checkout.
func newLocalAgent(p *project) *agent.Local {
	if p.placement.Checkout != nil {
		return agent.NewFileReader()
	}

	return agent.NewLocal()
}

// adaptToCheckout prepares a new job for a project whose files are in a checkout, if they are.
func (j *job) adaptToCheckout(env environment) {
	placed := j.project.placement
	if placed.Checkout == nil {
		return
	}

	here := cmp.Or(placed.Checkout.Directory, filepath.Join(env.scratch, "no files"))
	j.fleet.local = agent.NewCheckout(env.local, here, placed.Directory())
	j.fleet.isOutside = true
	j.fleet.machineID = env.machineID
	j.fleet.relabeler = relabeler{checkout: j.project.WorkingDir, onHosts: placed.Directory()}

	if j.options.verb == "run" {
		for i, volume := range j.options.composeFlags["volume"] {
			j.options.composeFlags["volume"][i] = moveVolumeFlag(volume, here, placed.Directory())
		}
	}
}

// moveVolumeFlag returns a value of "run --volume" with a source below the directory from moved to the directory to.
func moveVolumeFlag(value, from, to string) string {
	source, rest, hasTarget := strings.Cut(value, ":")
	isPath := strings.HasPrefix(source, ".") || filepath.IsAbs(source)
	if !hasTarget || !isPath {
		return value
	}

	absolute, err := filepath.Abs(source)
	if moved, isInside := mounted.Rebase(absolute, from, to); err == nil && isInside {
		return moved + ":" + rest
	}

	return value
}

// checkoutID identifies where the command's files come from. It is empty on a host whose daemon does not answer.
func (f *fleet) checkoutID() string {
	if name := os.Getenv(envCheckout); name != "" {
		return "name " + name
	}
	if f.isOutside {
		return f.machineID()
	}

	return f.self.ControllerID
}

// relabeler makes the label of each new container name the project's directory on the hosts, instead of the checkout.
// Compose lets no override change that label, by which a command tells projects of the same name apart.
type relabeler struct {
	docker            http.RoundTripper
	checkout, onHosts string
}

// RoundTrip implements http.RoundTripper.
func (l relabeler) RoundTrip(r *http.Request) (*http.Response, error) {
	if !createsContainer(r) {
		return l.docker.RoundTrip(r)
	}

	relabeled, err := editBody(r, func(body []byte) ([]byte, error) { return l.relabel(body), nil })
	if err != nil {
		return nil, err
	}

	return l.docker.RoundTrip(relabeled)
}

// relabel changes the label in the body of a request that creates a container. It leaves any other body to Docker.
func (l relabeler) relabel(body []byte) []byte {
	var container map[string]json.RawMessage
	var labels map[string]string
	if json.Unmarshal(body, &container) != nil || json.Unmarshal(container["Labels"], &labels) != nil {
		return body
	}
	if labels[placement.LabelWorkingDir] != l.checkout {
		return body
	}

	labels[placement.LabelWorkingDir] = l.onHosts
	container["Labels"], _ = json.Marshal(labels) // strings always encode
	body, _ = json.Marshal(container)             // its values have been decoded from JSON

	return body
}

// missingSecretWarning matches the line with which Compose warns that a secret's file is not on the local machine.
var missingSecretWarning = regexp.MustCompile(`(?m)^.*level=warning msg="secret file [^"]* does not exist"\n`)

// withoutSecretWarnings drops each missingSecretWarning. Compose writes a line at once, so nothing is held back.
type withoutSecretWarnings struct{ io.Writer }

// Write implements io.Writer.
func (w withoutSecretWarnings) Write(text []byte) (int, error) {
	_, err := w.Writer.Write(missingSecretWarning.ReplaceAll(text, nil))

	return len(text), err
}

// filterWarnings returns the standard error for a run of Compose that creates containers. In a checkout, Compose looks
// for the hosts' secret files on the local machine. The plan has checked that the hosts have them.
func (p *project) filterWarnings(stderr io.Writer) io.Writer {
	for _, secret := range p.Secrets {
		if p.placement.Checkout != nil && secret.File != "" {
			return withoutSecretWarnings{stderr}
		}
	}

	return stderr
}

// readOwnImages surveys the images of the user's own Docker, for --local-images. Its containers and volumes belong to
// the user's development, and are no part of the deployment.
func (s *surveyor) readOwnImages(ctx context.Context) error {
	ctx, cancel := withRequestTimeout(ctx)
	defer cancel()

	h := s.fleet.newHost("this machine")
	h.Unlisted = true
	h.IsLocal = true
	h.link.agent = s.fleet.local

	var name strings.Builder
	err := s.fleet.programs.docker(ctx, nil, dockerCall{args: []string{"context", "show"}, stdout: &name})
	if err == nil {
		err = s.fleet.programs.connect(ctx, h, placement.Host{Name: h.Name, Context: strings.TrimSpace(name.String())})
	}
	if err == nil {
		err = runParallel(func() error { return h.readVersion(ctx) }, func() error { return s.readTaggedImages(ctx, h) })
	}
	if err != nil {
		return fmt.Errorf("--local-images needs a Docker engine on this machine: %w", err)
	}

	s.found.Hosts = append(s.found.Hosts, &h.Facts)
	s.fleet.unlistedLocal = h

	return nil
}
