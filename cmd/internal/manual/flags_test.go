package manual

import (
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/docker/libnetwork/cmd/internal/command"
)

var (
	// invocation matches a program of ours and its arguments, up to a comment or shell operator.
	invocation = regexp.MustCompile(`(?m)(?:^|[$;&|(]|sudo) *(dnet|dnetd|dnet-hook|dnet-swarm) ([^\n#;&|)]*)`)
	quoted     = regexp.MustCompile(`'[^'\n]*'|"[^"\n]*"`)
	flagWord   = regexp.MustCompile(`^--?([a-zA-Z][a-zA-Z0-9-]*)(=|$)`)
	// definition matches a flag's name where a program without an importable parser defines it.
	definition = regexp.MustCompile(`(?:(?:flags|Flags\(\))\.\w+\((?:[^",]+, )?|\t\{(?:name: )?)"([a-z-]+)"`)
)

// foreignFlags returns the flags of other programs that the manual names outside a command.
func foreignFlags() []string {
	return []string{
		"cluster-advertise", "constraint", "live-restore", // Docker
		"no-deps", "wait", // Compose
		"resolve",                                // curl
		"disable-dns", "interface-name", "route", // podman
		"auto-compaction-retention", // etcd
		"ctorigdstport",             // iptables
	}
}

// programs holds the flags that the programs define.
type programs struct {
	dnet *cobra.Command
	// others has the flags of dnet-hook and dnet-swarm, by program.
	others map[string][]string
}

func loadPrograms(t *testing.T) programs {
	t.Helper()
	p := programs{command.Root(command.Options{Getenv: os.Getenv, Version: "test"}), make(map[string][]string)}
	p.dnet.InitDefaultCompletionCmd()
	p.dnet.InitDefaultHelpCmd()
	p.dnet.InitDefaultVersionFlag()
	for program, pattern := range map[string]string{"dnet-hook": "internal/runtimes/hook/*.go", "dnet-swarm": "swarm/*.go"} {
		files, err := fs.Glob(repository(), pattern)
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
			for _, match := range definition.FindAllStringSubmatch(readFile(t, file), -1) {
				p.others[program] = append(p.others[program], match[1])
			}
		}
	}
	return p
}

func lookup(cmd *cobra.Command, name string) *pflag.Flag {
	cmd.InitDefaultHelpFlag()
	cmd.InheritedFlags() // merges them into Flags
	if len(name) == 1 {
		return cmd.Flags().ShorthandLookup(name)
	}
	return cmd.Flags().Lookup(name)
}

// anywhere reports whether cmd or a command below it has the flag.
func anywhere(cmd *cobra.Command, name string) bool {
	return lookup(cmd, name) != nil || slices.ContainsFunc(cmd.Commands(), func(below *cobra.Command) bool { return anywhere(below, name) })
}

// unknownWord returns the first subcommand or flag that dnet does not have, or "".
func unknownWord(cmd *cobra.Command, words []string) string {
	for i := 0; i < len(words) && words[i] != "--"; i++ {
		word := words[i]
		if match := flagWord.FindStringSubmatch(word); match != nil {
			flag := lookup(cmd, match[1])
			if flag == nil && word[1] != '-' { // combined letters, as in -it
				flag = lookup(cmd, word[len(word)-1:])
			}
			if flag == nil {
				return word
			}
			if flag.NoOptDefVal == "" && match[2] == "" {
				i++
			}
			continue
		}
		below := slices.IndexFunc(cmd.Commands(), func(c *cobra.Command) bool { return c.Name() == word || c.HasAlias(word) })
		switch {
		case below >= 0:
			cmd = cmd.Commands()[below]
		case cmd.Name() == "run" || cmd.Name() == "exec" || (word == strings.ToUpper(word) && cmd.HasSubCommands()):
			return "" // the rest is a container's command, or follows a placeholder
		case cmd.HasSubCommands():
			return word
		}
	}
	return ""
}

func (p programs) unknownIn(program string, words []string) string {
	switch program {
	case "dnet":
		return unknownWord(p.dnet, words)
	case "dnetd":
		return unknownWord(p.dnet, append([]string{"daemon"}, words...))
	}
	for _, word := range words {
		if match := flagWord.FindStringSubmatch(word); match != nil && len(match[1]) > 1 && !slices.Contains(p.others[program], match[1]) {
			return word
		}
	}
	return ""
}

// problems checks each command against its own flags, and each lone long flag against all commands.
func (p programs) problems(page string, foreign []string) []string {
	var found []string
	for _, code := range slices.Concat(blocks(page), spans(page)) {
		code = quoted.ReplaceAllString(strings.ReplaceAll(code, "\\\n", " "), "VALUE")
		for _, match := range invocation.FindAllStringSubmatch(code, -1) {
			if word := p.unknownIn(match[1], strings.Fields(match[2])); word != "" {
				found = append(found, fmt.Sprintf("%s %s: unknown %s", match[1], strings.TrimSpace(match[2]), word))
			}
		}
	}
	for _, code := range spans(page) {
		first, _, _ := strings.Cut(code, " ")
		match := flagWord.FindStringSubmatch(first)
		if match == nil || !strings.HasPrefix(first, "--") {
			continue
		}
		if !anywhere(p.dnet, match[1]) && !slices.Contains(slices.Concat(foreign, p.others["dnet-hook"], p.others["dnet-swarm"]), match[1]) {
			found = append(found, "no program has --"+match[1])
		}
	}
	return found
}

func TestFlagsExist(t *testing.T) {
	p := loadPrograms(t)
	for name, page := range readPages(t) {
		if name == "docs/reference/cli.md" { // generated from the commands
			continue
		}
		for _, problem := range p.problems(page, foreignFlags()) {
			t.Errorf("%s: %s", name, problem)
		}
	}
}

func TestWrongFlagsAreFound(t *testing.T) {
	page := "```sh\nhost1$ dnet network create --subnet 10.0.0.0/24 \\\n  --ttl 1h web\ndnet run -it --network web curl --retry 5\n```\n" +
		"`dnet netwrk ls`, `dnet-swarm join --tokn X`, `--ttl`, `--colour=red`, `--theirs`, `docker run --memory 1g`"
	want := []string{
		"dnet network create --subnet 10.0.0.0/24    --ttl 1h web: unknown --ttl", "dnet netwrk ls: unknown netwrk",
		"dnet-swarm join --tokn X: unknown --tokn", "no program has --colour",
	}
	if got := loadPrograms(t).problems(page, []string{"theirs"}); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
