package command

import (
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/cmd/internal/declaration"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// declarationFlags are the flags of commands such as "dnet apply" that read a declaration, a file that describes the
// desired networks and services.
type declarationFlags struct {
	files   []string
	owner   string
	compose declaration.ComposeOptions
	// within is how long the user has to confirm the apply before it is rolled back; zero means that no confirmation is
	// needed.
	within time.Duration
	yes    bool
}

func (f *declarationFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringArrayVarP(&f.files, "filename", "f", nil, "declaration or Compose `file`, a directory of them, or - for the standard input; repeatable")
	flags.StringVar(&f.owner, "owner", "", "`name` of the declaration; allows deleting its objects whichever file they came from (default: the file's or project's name)")
	flags.StringVarP(&f.compose.ProjectName, "project-name", "p", "", "`name` of the Compose project")
	flags.StringArrayVar(&f.compose.Profiles, "profile", nil, "Compose `profile` to enable; repeatable")
	flags.StringArrayVar(&f.compose.EnvFiles, "env-file", nil, "`file` with variables for Compose files, instead of .env; repeatable")
}

func (a *app) source(f declarationFlags) declaration.Source {
	return declaration.Source{Files: f.files, Owner: f.owner, Stdin: a.Stdin, Compose: a.Compose, ComposeOptions: f.compose}
}

// defaultFiles returns the paths to read when the user gives no -f flag. If a Compose flag or $COMPOSE_FILE is set, the
// result is the current directory. Otherwise, if stdin is redirected, the result is "-" (stdin). In all other cases the
// result is nil.
func (a *app) defaultFiles(f declarationFlags) []string {
	if a.Getenv("COMPOSE_FILE") != "" || f.compose.ProjectName != "" || len(f.compose.Profiles)+len(f.compose.EnvFiles) > 0 {
		a.notef("note: no -f: using the Compose project of the current directory\n")
		return []string{"."}
	}
	if info, err := a.Stdin.Stat(); err == nil && info.Mode()&os.ModeCharDevice == 0 {
		return []string{declaration.Stdin}
	}
	return nil
}

// applyLine returns the "dnet apply" command line that would make the changes shown by a dry run.
func (a *app) applyLine(f declarationFlags) string {
	if slices.ContainsFunc(slices.Concat(f.files, f.compose.EnvFiles), declaration.IsPipe) {
		return `give the same input and flags to "apply", without --dry-run`
	}
	// Prefix the suggested command line with the Compose environment variables, because the user may have set them only
	// for the dry run.
	line := ""
	for _, name := range []string{"COMPOSE_FILE", "COMPOSE_PATH_SEPARATOR", "COMPOSE_PROJECT_NAME", "COMPOSE_PROFILES", "COMPOSE_ENV_FILES", "COMPOSE_DISABLE_ENV_FILE"} {
		if value := a.Getenv(name); value != "" {
			line += name + "=" + shellcmd.Word(value) + " "
		}
	}
	return line + a.commandLine(shellcmd.New("dnet apply").Flag("-f", f.files...).Flag("--owner", f.owner).
		Flag("-p", f.compose.ProjectName).Flag("--profile", f.compose.Profiles...).Flag("--env-file", f.compose.EnvFiles...))
}

// commandLine formats c as a shell command, adding the flags that make it reach the same daemon as this invocation.
func (a *app) commandLine(c shellcmd.Command) string {
	host := a.daemonAddress() // include $DNET_HOST, which may have been set for this invocation only
	return c.Flag("-H", host).Flag("--tlscacert", a.tlsCA).Flag("--tlscert", a.tlsCert).Flag("--tlskey", a.tlsKey).Flag("--token-file", a.tokenFile).String()
}
