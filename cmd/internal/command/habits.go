package command

import (
	"maps"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// This file accepts Docker's and podman's syntax where possible, and otherwise suggests dnet's equivalent. See
// docs/guides/dnet-run.md.

// otherNames maps Docker's and podman's flag names to ours.
var otherNames = map[string]string{
	"net": "network", "mac-address": "mac", "network-alias": "alias", "net-alias": "alias", "ip6": "ip", "driver-opt": "opt",
	"gw-priority": "priority", "dns-opt": "dns-option", "time": "timeout",
}

// acceptNames makes a flag set accept the aliases in otherNames.
func acceptNames(flags *pflag.FlagSet) {
	flags.SetNormalizeFunc(func(flags *pflag.FlagSet, name string) pflag.NormalizedName {
		if here, known := otherNames[name]; known {
			name = here
		}
		return pflag.NormalizedName(name)
	})
}

// acceptHabits adds hidden no-op flags for Docker's -i, -t, --rm and similar. They are unnecessary here, because a
// command always shares the terminal and is always cleaned up.
func acceptHabits(flags *pflag.FlagSet) {
	for name, letter := range map[string]string{"interactive": "i", "tty": "t", "quiet": "q", "rm": "", "init": "", "sig-proxy": ""} {
		acceptSwitch(flags, name, letter)
	}
	acceptNames(flags)
}

// acceptSwitch adds a hidden boolean flag that has no effect, for compatibility with Docker.
func acceptSwitch(flags *pflag.FlagSet, name, letter string) {
	flags.BoolP(name, letter, true, "")
	flags.Lookup(name).Hidden = true
}

// flagHabits returns advice, by flag name, for Docker's and podman's flags that a command lacks.
func flagHabits(cmd *cobra.Command) map[string]string {
	if cmd.Name() == "compose" {
		return nil // composeHabits is about the flags after a verb, and containerHabits does not apply to a project
	}
	if cmd.HasParent() && cmd.Parent().Name() == "compose" {
		return composeHabits()
	}

	switch subcommand := strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" "); subcommand {
	case "run":
		return programHabits()
	case "exec":
		out := programHabits()
		out["detach"] = "run it in the background: dnet exec ... &"
		out["d"] = out["detach"]
		return out
	case "network create":
		return networkHabits()
	case "events":
		const useLimit = "use --count, or set a time limit: timeout 10 dnet events"
		return map[string]string{"until": useLimit, "stream": useLimit, "no-trunc": "JSON output is not truncated: --format json"}
	case "ps", "container ls", "network ls":
		return listHabits()
	case "port":
		out := containerHabits()
		out["all"] = "dnet ps lists the ports of all containers"
		out["a"] = out["all"]
		return out
	default:
		takesContainers := strings.HasSuffix(cmd.Use, " CONTAINER...") || subcommand == "inspect"
		out := containerHabits()
		if takesContainers {
			maps.Copy(out, selectionHabits(subcommand))
		}
		return out
	}
}

// listHabits returns advice, by flag name, for the commands that list containers or networks.
func listHabits() map[string]string {
	const useTail = "use tail: dnet ps | tail -n 1"
	return map[string]string{
		"last":      useTail,
		"n":         useTail,
		"latest":    useTail,
		"l":         useTail,
		"sort":      "use sort: dnet ps | sort",
		"size":      "containers use the host's filesystem",
		"s":         "containers use the host's filesystem",
		"noheading": "templates print no header: --format '{{.Name}}'",
		"watch":     "for live updates, use dnet top or dnet events",
		"w":         "for live updates, use dnet top or dnet events",
		"external":  "all of the daemon's containers are always listed",
		"sync":      "all of the daemon's containers are always listed",
		"ns":        "dnet sandbox ls shows namespaces",
		"pod":       "to share a container's network, use: dnet exec NAME -- PROGRAM",
		"p":         "to share a container's network, use: dnet exec NAME -- PROGRAM",
	}
}

// selectionHabits returns advice, by flag name, for a command whose arguments can be the output of "dnet ps -q".
func selectionHabits(subcommand string) map[string]string {
	selectAll := "to select all containers, use: dnet " + subcommand + " $(dnet ps -q)"
	useFilter := "select them with dnet ps: dnet " + subcommand + " $(dnet ps -q --filter KEY=VALUE)"
	return map[string]string{"all": selectAll, "a": selectAll, "filter": useFilter, "f": useFilter}
}

// containerHabits returns advice, by flag name, for a command that acts on containers, such as "stop".
func containerHabits() map[string]string {
	const useNames = "specify the containers by name"
	return map[string]string{
		"latest":  useNames,
		"l":       useNames,
		"link":    useNames,
		"cidfile": useNames,
		"depend":  useNames,
		"ignore":  "a missing name is an error, but the others are still processed",
		"i":       "a missing name is an error, but the others are still processed",
		"signal":  "to send a signal, use: dnet kill --signal",
		"s":       "to send a signal, use: dnet kill --signal",
		"time":    "for a grace period, use: dnet stop -t",
		"t":       "for a grace period, use: dnet stop -t",
		"timeout": "for a grace period, use: dnet stop -t",
	}
}

// otherFlag returns the advice for an unknown flag that flagHabits does not list, or "".
func otherFlag(cmd *cobra.Command) string {
	switch {
	case cmd.Annotations[program] != "" && cmd.Parent().Name() != "compose":
		return "dnet only sets up networking: the command is otherwise an ordinary host process"
	case cmd.Name() == "create" && cmd.Parent().Name() == "container":
		return "this only creates a container's network; pass process options to dnet run"
	}
	return ""
}

func networkHabits() map[string]string {
	const bridge = "set the bridge name with: -o com.docker.network.bridge.name="
	return map[string]string{
		"interface-name": bridge + "NAME", "disable-dns": "DNS is always enabled for the containers of a network",
		"ignore": "check first: dnet network inspect NAME || dnet network create NAME", "config-only": "create the network directly",
		"config-from": "pass the options directly", "ingress": "publish ports on each host: dnet run --publish", "route": "add it in the container: dnet exec NAME -- ip route add",
	}
}

// programHabits returns the advice for unsupported flags of run and exec.
func programHabits() map[string]string {
	const (
		files   = "the command uses the host's filesystem"
		user    = "to change the user, wrap the command: setpriv --reuid USER --init-groups PROGRAM"
		rights  = "the command inherits dnet's privileges; drop capabilities with: setpriv --bounding-set -NAME PROGRAM"
		limits  = "to limit resources, use: systemd-run --scope -p MemoryMax=1G dnet run ..., or prlimit"
		restart = "let systemd restart the command: systemd-run -p Restart=always dnet run ..."
		image   = "there are no images: specify a host command"
		names   = "containers on a network resolve each other by name, without a flag"
	)
	out := map[string]string{}
	for why, flags := range map[string][]string{
		files: {"v", "volume", "mount", "volumes-from", "tmpfs", "read-only", "device", "shm-size"}, user: {"u", "user", "userns", "group-add"},
		rights: {"privileged", "cap-add", "cap-drop", "security-opt"}, limits: {"m", "memory", "c", "cpus", "cpu-shares", "ulimit", "pids-limit", "cpuset-cpus"},
		restart: {"restart"}, image: {"pull", "platform", "entrypoint"}, names: {"link"},
		"health checks are set on services: dnet service create --check tcp:80": {"health-cmd", "no-healthcheck"},
		"redirect the command's output: dnet run ... > FILE":                    {"log-driver", "log-opt"},
		"a container is identified by its name: --name":                         {"cidfile"},
		"to run in the network of another container: dnet exec NAME -- PROGRAM": {"pod", "pid", "ipc"},
		"remove the old one first: dnet rm -f NAME":                             {"replace"},
		"set it in the container: dnet exec NAME -- sysctl -w KEY=VALUE":        {"sysctl"},
		"set it when stopping the container: dnet stop -t SECONDS":              {"stop-timeout", "stop-signal"},
		"to set a time limit, wrap the command: timeout 10 PROGRAM":             {"timeout"},
		"set it in the environment: -e TZ=Europe/Paris":                         {"tz"},
	} {
		for _, flag := range flags {
			out[flag] = why
		}
	}
	return out
}

// commandHabits returns advice, by name, for Docker's and podman's commands that dnet lacks.
func commandHabits() map[string]string {
	out := map[string]string{}
	for why, commands := range map[string][]string{
		"there are no images: dnet run starts a host command, as in dnet run -- PROGRAM": {
			"images", "image", "pull", "push", "build", "buildx", "builder", "rmi", "tag", "load", "save", "export", "commit", "history", "login", "logout", "search", "manifest"},
		"dnet keeps no logs; redirect the output: dnet run ... > FILE":                         {"logs", "attach", "container logs"},
		"run the command again: dnet run --name NAME -- PROGRAM":                               {"start", "restart", "container start", "container restart"},
		"pause the process with kill -STOP PID, and resume it with kill -CONT PID":             {"pause", "unpause"},
		"dnet run waits for its command and returns its exit code":                             {"wait"},
		"there are no volumes: containers use the host's filesystem":                           {"volume", "cp", "mount"},
		"choose the name with: dnet run --name NAME":                                           {"rename", "container rename"},
		"to remove unused networks, use: dnet network prune":                                   {"system", "container prune"},
		"to create a cluster, use: dnet cluster init":                                          {"swarm", "node", "stack"},
		"create each network with dnet network create, and start each container with dnet run": {"kube", "generate"},
		"to share a container's network, use: dnet exec NAME -- PROGRAM":                       {"pod"},
		"to restore links, addresses and firewall rules, use: dnet repair":                     {"network reload"},
		"check the exit code of: dnet network inspect NAME":                                    {"network exists"},
		"re-create the network with the new settings: dnet network rm, dnet network create":    {"network update"},
		"the daemon runs as root; use: sudo dnet":                                              {"unshare"},
	} {
		for _, command := range commands {
			out[command] = why
		}
	}
	return out
}
