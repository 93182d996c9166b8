package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/internal/cnm"
)

// passedVerbs returns the subcommands of dnet compose whose flags and arguments go to Docker Compose unparsed.
func passedVerbs() []composeVerb {
	return []composeVerb{
		{use: "attach SERVICE", short: "Attach the standard streams to a running container"},
		{use: "bridge COMMAND", short: "Convert the Compose files to another model, on this host"},
		{use: "commit SERVICE [IMAGE]", short: "Create an image from a container, on the container's host"},
		{use: "config [SERVICE... | HOST]", short: "Print the project, or the override that Compose gets for a host"},
		{use: "events [SERVICE...]", short: "Follow the container events of all hosts"},
		{use: "export SERVICE", short: "Write a container's files as a tar archive"},
		{use: "images [SERVICE...]", short: "List the images of the containers on all hosts"},
		{use: "kill [SERVICE...]", short: "Send a signal to containers on all hosts"},
		{use: "ls", short: "List the Compose projects on this project's hosts"},
		{use: "pause [SERVICE...]", short: "Pause containers on all hosts"},
		{use: "port SERVICE PORT", short: "Print where a container's port is published"},
		{use: "publish REPOSITORY", short: "Publish the Compose files to a registry"},
		{use: "push [SERVICE...]", short: "Push the images that build has built"},
		{use: "rm [SERVICE...]", short: "Remove stopped containers on all hosts"},
		{use: "stats [SERVICE]", short: "Show the resource usage of the containers on all hosts"},
		{use: "top [SERVICE...]", short: "List the processes of the containers on all hosts"},
		{use: "unpause [SERVICE...]", short: "Resume paused containers on all hosts"},
		{use: "version", short: "Print the version of Docker Compose"},
		{use: "volumes [SERVICE...]", short: "List the project's volumes on all hosts"},
		{use: "wait SERVICE...", short: "Wait until containers have stopped, and return their exit code"},
		{use: "watch", short: "Not supported, because it would replace containers on this host only"},
	}
}

// passedVerbCommand builds a subcommand whose arguments go to Docker Compose unparsed. Cobra's flag parsing is off, so
// the command itself looks for --help and for dnet's global flags, before it connects to the daemon.
func (a *app) passedVerbCommand(verb composeVerb, call *ComposeCall) *cobra.Command {
	cmd := &cobra.Command{Use: verb.use, Short: verb.short, DisableFlagParsing: true, ValidArgsFunction: cobra.NoFileCompletions}
	cmd.Long = fmt.Sprintf("%s.\n\nThe flags are Docker Compose's own; see: docker compose %s --help", verb.short, cmd.Name())
	cmd.Hidden = cmd.Name() == "watch" // exists only to explain why it is not supported

	run := a.askingVia(call, func(ctx context.Context, c *client.Client, words []string) error {
		call.Verb = cmd.Name()
		call.Args = words
		call.Flags = ComposeFlags{}
		return a.deploy(ctx, c, cmd.Parent(), call)
	})
	cmd.RunE = func(_ *cobra.Command, words []string) error {
		if slices.Contains(words, "--help") || slices.Contains(words, "-h") {
			return cmd.Help()
		}
		if err := checkPassedArguments(cmd.Name(), words); err != nil {
			return cnm.E("", cnm.Invalid, err)
		}
		return run(cmd, takeInheritedFlags(cmd, words))
	}
	return cmd
}

// checkPassedArguments refuses the command lines that cannot work across hosts.
func checkPassedArguments(verb string, words []string) error {
	if verb == "watch" {
		return errors.New("watch would rebuild and replace containers on this host only; after a change, use up with --build")
	}

	for _, word := range words {
		name, _, _ := strings.Cut(word, "=")
		switch name {
		case "--down-project":
			return errors.New("--down-project would skip the checks of down, and leave the networks; use wait, and then down")
		case "--project-name", "--project-directory", "--file", "--env-file":
			// dnet needs these flags to load the project, and parses them only before the verb. They share one hint.
			return fmt.Errorf("unknown flag: %s; %s", name, composeHabits()["file"])
		}
	}
	return nil
}

// takeInheritedFlags sets dnet's global flags, such as --host, from words, and returns the remaining words. If words
// has any other flag, it returns them all: without knowing Compose's flags, it cannot tell a flag from a flag's value.
func takeInheritedFlags(cmd *cobra.Command, words []string) []string {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.AddFlagSet(cmd.InheritedFlags())

	isFlag := func(word string) bool { return strings.HasPrefix(word, "-") }
	if flags.Parse(words) != nil || slices.ContainsFunc(flags.Args(), isFlag) {
		return words
	}
	return flags.Args()
}

// acceptVersionFlag makes "dnet compose --version" a spelling of "dnet compose version", as in Docker Compose.
func acceptVersionFlag(compose *cobra.Command) {
	wantsVersion := compose.Flags().BoolP("version", "v", false, "print the version of Docker Compose")
	originalRun := compose.RunE
	compose.RunE = func(_ *cobra.Command, args []string) error {
		if !*wantsVersion {
			return originalRun(compose, args)
		}
		version, _, err := compose.Find([]string{"version"})
		if err != nil {
			return err
		}
		version.SetContext(compose.Context())
		return version.RunE(version, args)
	}
}
