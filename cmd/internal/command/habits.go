package command

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// This file is for fingers that know docker and podman: what they type is taken where it can be, and otherwise answered by
// what to type. docs/guides/docker-commands.md has both.

// names of flags elsewhere, and here.
var otherNames = map[string]string{
	"net": "network", "mac-address": "mac", "network-alias": "alias", "net-alias": "alias", "ip6": "ip", "driver-opt": "opt",
	"gw-priority": "priority", "dns-opt": "dns-option", "time": "timeout",
}

// acceptNames lets flags be called as elsewhere.
func acceptNames(flags *pflag.FlagSet) {
	flags.SetNormalizeFunc(func(flags *pflag.FlagSet, name string) pflag.NormalizedName {
		if here, known := otherNames[name]; known {
			name = here
		}
		return pflag.NormalizedName(name)
	})
}

// acceptHabits adds flags that ask for what always happens here: the program has this command's terminal, and leaves
// nothing behind.
func acceptHabits(flags *pflag.FlagSet) {
	for name, letter := range map[string]string{"interactive": "i", "tty": "t", "quiet": "q", "rm": "", "init": "", "sig-proxy": ""} {
		acceptSwitch(flags, name, letter)
	}
	acceptNames(flags)
}

// acceptSwitch adds a flag without an effect.
func acceptSwitch(flags *pflag.FlagSet, name, letter string) {
	flags.BoolP(name, letter, true, "")
	flags.Lookup(name).Hidden = true
}

// flagHabits says what takes the place of a flag that a command does not have.
func flagHabits(cmd *cobra.Command) map[string]string {
	switch own := strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" "); own {
	case "run":
		return programHabits()
	case "exec":
		out := programHabits()
		out["detach"], out["d"] = "let the shell go on: dnet exec ... &", "let the shell go on: dnet exec ... &"
		return out
	case "network create":
		return networkHabits()
	case "events":
		const end = "end it by --count, or by another program: timeout 10 dnet events"
		return map[string]string{"until": end, "stream": end, "no-trunc": "in JSON nothing is cut: --format json"}
	case "ps", "container ls", "network ls":
		const cut = "the list can be cut: dnet ps | tail -n 1"
		return map[string]string{
			"last": cut, "n": cut, "latest": cut, "l": cut, "sort": "the list can be sorted: dnet ps | sort", "size": "programs have the files of this machine", "s": "programs have the files of this machine",
			"noheading": "a template has no heading: --format '{{.Name}}'", "watch": "what happens is shown by dnet top and dnet events", "w": "what happens is shown by dnet top and dnet events",
			"external": "these are all containers of the daemon", "sync": "these are all containers of the daemon", "ns": "dnet sandbox ls shows namespaces",
			"pod": "programs share the network of a container by: dnet exec NAME -- PROGRAM", "p": "programs share the network of a container by: dnet exec NAME -- PROGRAM",
		}
	default:
		const named, chosen = "name the containers that are meant", "choose them by dnet ps: dnet COMMAND $(dnet ps -q --filter KEY=VALUE)"
		all := "name all of them: dnet " + own + " $(dnet ps -q)"
		return map[string]string{
			"latest": named, "l": named, "link": named, "cidfile": named, "all": all, "a": all, "filter": chosen, "f": chosen, "depend": named,
			"ignore": "what is not there is an error, and the others are done all the same", "i": "what is not there is an error, and the others are done all the same",
			"signal": "send it by: dnet kill --signal", "s": "send it by: dnet kill --signal", "time": "give it time to end by: dnet stop -t", "t": "give it time to end by: dnet stop -t",
			"timeout": "give it time to end by: dnet stop -t",
		}
	}
}

// otherFlag says what to do about flags of a command that are not known from elsewhere; it may be empty.
func otherFlag(cmd *cobra.Command) string {
	switch {
	case cmd.Annotations[program] != "":
		return "dnet gives a program its networks; in all else it is one of this machine"
	case cmd.Name() == "create" && cmd.Parent().Name() == "container":
		return "this makes a container's network; what a program needs is given to dnet run"
	}
	return ""
}

func networkHabits() map[string]string {
	const bridge = "name the bridge by an option: -o com.docker.network.bridge.name="
	return map[string]string{
		"interface-name": bridge + "NAME", "disable-dns": "containers of a network always find each other by name",
		"ignore": "ask first: dnet network inspect NAME || dnet network create NAME", "config-only": "make the network itself",
		"config-from": "give the options themselves", "ingress": "ports are published at each host: dnet run --publish", "route": "add it in the container: dnet exec NAME -- ip route add",
	}
}

// programHabits is for flags of run and exec.
func programHabits() map[string]string {
	const (
		files   = "the program has the files of this machine"
		user    = "start the program by another that changes the user: setpriv --reuid USER --init-groups PROGRAM"
		rights  = "the program has the rights of this command; take some by: setpriv --bounding-set -NAME PROGRAM"
		limits  = "limit the program by another: systemd-run --scope -p MemoryMax=1G dnet run ..., or prlimit"
		restart = "let systemd start the program again: systemd-run -p Restart=always dnet run ..."
		image   = "there are no images: name a program of this machine"
		names   = "containers of a network find each other by name, without a flag"
	)
	out := map[string]string{}
	for why, flags := range map[string][]string{
		files: {"v", "volume", "mount", "volumes-from", "tmpfs", "read-only", "device", "shm-size"}, user: {"u", "user", "userns", "group-add"},
		rights: {"privileged", "cap-add", "cap-drop", "security-opt"}, limits: {"m", "memory", "c", "cpus", "cpu-shares", "ulimit", "pids-limit", "cpuset-cpus"},
		restart: {"restart"}, image: {"pull", "platform", "entrypoint"}, names: {"link"},
		"members of a service are checked: dnet service create --check tcp:80":  {"health-cmd", "no-healthcheck"},
		"send the program's output where it is to go: dnet run ... > FILE":      {"log-driver", "log-opt"},
		"the name is what is printed: --name":                                   {"cidfile"},
		"to run in the network of another container: dnet exec NAME -- PROGRAM": {"pod", "pid", "ipc"},
		"remove the old one first: dnet rm -f NAME":                             {"replace"},
		"set it in the container: dnet exec NAME -- sysctl -w KEY=VALUE":        {"sysctl"},
		"say it when it is to end: dnet stop -t SECONDS":                        {"stop-timeout", "stop-signal"},
		"start the program by another that ends it: timeout 10 PROGRAM":         {"timeout"},
		"choose it by the environment: -e TZ=Europe/Paris":                      {"tz"},
	} {
		for _, flag := range flags {
			out[flag] = why
		}
	}
	return out
}

// commandHabits says what takes the place of a command that there is not.
func commandHabits() map[string]string {
	out := map[string]string{}
	for why, commands := range map[string][]string{
		"there are no images: dnet run starts a program of this machine, as in dnet run -- PROGRAM": {
			"images", "image", "pull", "push", "build", "buildx", "builder", "rmi", "tag", "load", "save", "export", "commit", "history", "login", "logout", "search", "manifest"},
		"a program's output is where dnet run sends it: dnet run ... > FILE":                                   {"logs", "attach", "container logs"},
		"start the program again: dnet run --name NAME -- PROGRAM":                                             {"start", "restart", "container start", "container restart"},
		"stop the process of the program: kill -STOP PID, and go on with kill -CONT PID":                       {"pause", "unpause"},
		"dnet run waits for its program, and ends with its code":                                               {"wait"},
		"programs have the files of this machine, and no volumes":                                              {"volume", "cp", "mount"},
		"choose the name with: dnet run --name NAME":                                                           {"rename", "container rename"},
		"unused networks are removed by: dnet network prune":                                                   {"system", "container prune"},
		"several hosts are joined by: dnet cluster init":                                                       {"swarm", "node", "stack"},
		"make each network with dnet network create, and start each program with dnet run":                     {"kube", "generate"},
		"start the programs with dnet run, and give them the networks of the file: dnet apply -f compose.yaml": {"compose"},
		"programs share the network of a container by: dnet exec NAME -- PROGRAM":                              {"pod"},
		"links, addresses and rules are put right by: dnet repair":                                             {"network reload"},
		"the exit code of this says it: dnet network inspect NAME":                                             {"network exists"},
		"a network is made anew with other settings: dnet network rm, dnet network create":                     {"network update"},
		"the daemon runs as root; so does: sudo dnet":                                                          {"unshare"},
	} {
		for _, command := range commands {
			out[command] = why
		}
	}
	return out
}
