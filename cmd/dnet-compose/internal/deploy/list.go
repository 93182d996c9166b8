package deploy

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/console"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/internal/inputfile"
	"github.com/docker/libnetwork/internal/cnm"
)

// printContainers prints the output of ps.
func (j *job) printContainers(ctx context.Context) error {
	format := j.choosePsFormat(ctx)

	var err error
	if format == "table" {
		err = j.printTable(ctx)
	} else {
		err = j.printLines(ctx, format)
	}

	return errors.Join(err, j.fleet.UnreachableError())
}

// choosePsFormat returns the format of ps: that of --format, or else the configured one, or else "table". It returns ""
// with --quiet or --services, which print only IDs or names.
func (j *job) choosePsFormat(ctx context.Context) string {
	if j.options.Quiet || j.options.OnlyServices {
		return ""
	}
	if j.options.Format != "" {
		return j.options.Format
	}

	return cmp.Or(j.readConfiguredFormat(ctx), "table")
}

// readConfiguredFormat returns psFormat from the configuration of Docker's client, or "". That client reports a bad
// file itself.
func (j *job) readConfiguredFormat(ctx context.Context) string {
	home, _ := os.UserHomeDir()
	directory := cmp.Or(os.Getenv("DOCKER_CONFIG"), filepath.Join(home, ".docker"))

	var config struct{ PsFormat string }
	if text, err := inputfile.Read(filepath.Join(directory, "config.json"), nil, inputfile.MaxSize); err == nil {
		_ = json.Unmarshal(text, &config)
	}

	if config.PsFormat == "" {
		return ""
	}

	// Compose 2 ignores the setting, because its flag has a default.
	help, _ := j.compose.ReadOutput(ctx, nil, fleet.DockerCall{Args: []string{"compose", "ps", "--help"}})
	if strings.Contains(strings.Join(strings.Fields(help), " "), `(default "table")`) {
		return ""
	}

	return config.PsFormat
}

// readLists runs "docker compose ps" for all hosts in parallel, and returns each host's lines of output, even if some
// hosts fail. A format that is not empty replaces the user's --format.
func (j *job) readLists(ctx context.Context, hosts []*fleet.Host, format string) ([][]string, error) {
	flags := j.options.ForwardFlags()
	if format != "" {
		flags = append(j.options.ForwardFlags("format"), "--format="+format)
	}

	lists := make([][]string, len(hosts))
	errs := fleet.ForEachHost(hosts, func(i int, h *fleet.Host) error {
		call, err := j.compose.PrepareCall(h, "ps", flags, j.options.Args)
		if err != nil {
			return cnm.Wrap(h.Name, err)
		}

		text, err := j.compose.ReadOutput(ctx, h, call)
		lists[i] = strings.FieldsFunc(text, func(r rune) bool { return r == '\n' })

		return cnm.Wrap(h.Name, err)
	})

	return lists, errors.Join(errs...)
}

// printLines prints the output of "docker compose ps" for all hosts as one list, without repeated headings or service
// names. In JSON, each object gains the field Host.
func (j *job) printLines(ctx context.Context, format string) error {
	virtualHosts := j.fleet.ListWithPublishedPorts()
	lists, readErr := j.readLists(ctx, virtualHosts, format)

	var lines []string
	for i, list := range lists {
		for n, line := range list {
			isHeading := n == 0 && strings.HasPrefix(format, "table ")
			repeatsHeading := isHeading && len(lines) > 0
			repeatsService := j.options.OnlyServices && slices.Contains(lines, line)
			if repeatsHeading || repeatsService {
				continue
			}

			if format == "json" {
				line = fmt.Sprintf(`{"Host":%q,%s`, virtualHosts[i].Name, strings.TrimPrefix(line, "{"))
			}
			lines = append(lines, line)
		}
	}
	if len(lines) == 0 {
		return readErr
	}
	_, err := fmt.Fprintln(j.Stdout, strings.Join(lines, "\n"))

	return errors.Join(err, readErr)
}

// printTable prints the containers of all hosts as one table. It prints the rows that it can get, and returns the
// errors for the rest.
func (j *job) printTable(ctx context.Context) error {
	lists, err := j.readLists(ctx, j.fleet.ListWithOwnPorts(), "json")

	shortensIDs := console.IsTerminal(j.Stdout) && !j.options.NoTrunc // scripts may read the piped table

	var rows [][]string
	for i, h := range j.fleet.Hosts {
		for _, line := range lists[i] {
			row, rowErr := formatRow(h, line, shortensIDs)
			if rowErr != nil {
				err = errors.Join(err, rowErr)
				continue
			}
			rows = append(rows, row)
		}
	}
	j.Table([]string{"HOST", "NAME", "IMAGE", "SERVICE", "STATUS", "PORTS"}, rows, j.options.NoTrunc)

	return err
}

// formatRow converts a line of "docker compose ps --format=json" to a row of the table. Docker does not know the ports
// of a dnet service, so they are added from the container's label.
func formatRow(h *fleet.Host, line string, shortensIDs bool) ([]string, error) {
	var entry struct{ Name, Image, Service, Status, Ports string }
	if err := json.Unmarshal([]byte(line), &entry); err != nil {
		return nil, cnm.Wrap(h.Name, err)
	}

	ports := []string{entry.Ports}
	for _, c := range h.Containers {
		if c.Name() == entry.Name && isRunningReplica(c) {
			ports = append(strings.Split(c.Labels[project.LabelPublish], ","), ports...)
		}
	}
	ports = slices.DeleteFunc(ports, func(text string) bool { return text == "" })

	if images.IsKept(entry.Image) { // a rollback has created the container, from an internal tag
		entry.Image = findReadableImageName(h, entry.Image)
	} else if shortensIDs && strings.HasPrefix(entry.Image, "sha256:") { // its tag has moved
		entry.Image = images.ShortID(entry.Image)
	}
	row := []string{h.Name, entry.Name, entry.Image, entry.Service, entry.Status, strings.Join(ports, ", ")}

	return row, nil
}

// isRunningReplica reports whether a container runs as a regular replica of a Compose service, unlike the one-off
// container of "docker compose run".
func isRunningReplica(c survey.Container) bool {
	projectName := c.Labels[project.LabelProject]
	belongsToService := c.Service(projectName) != ""

	return belongsToService && c.Running()
}

// findReadableImageName returns what ps shows instead of name, an internal tag that keeps an image for rollbacks: one
// of the user's tags for the same image, or else its short ID.
func findReadableImageName(h *fleet.Host, name string) string {
	i := slices.IndexFunc(h.Containers, func(c survey.Container) bool { return c.Image == name })
	if i < 0 {
		return name
	}

	// An image that the survey has not read counts as one without tags.
	image := cmp.Or(h.Images.OfContainer(h.Containers[i]), &images.Image{})
	for _, tag := range image.RepoTags {
		if !images.IsKept(tag) {
			return tag
		}
	}

	return images.ShortID(h.Containers[i].ImageID)
}
