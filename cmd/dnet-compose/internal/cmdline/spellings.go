package cmdline

import (
	"maps"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/cmd/internal/command"
)

// ExpandCall rewrites create and scale as the up that they stand for, and COMPOSE_REMOVE_ORPHANS as a flag.
func ExpandCall(call command.ComposeCall, environment map[string]string) command.ComposeCall {
	flags := command.ComposeFlags{}

	switch call.Verb {
	case "up", "down":
		value := strings.ToLower(strings.TrimSpace(environment["COMPOSE_REMOVE_ORPHANS"]))
		if isSet, _ := strconv.ParseBool(value); isSet || value == "y" { // Compose reads it likewise
			flags["remove-orphans"] = []string{"true"}
		}
	case "create":
		flags = command.ComposeFlags{"detach": {"true"}, "remove-orphans": {"false"}, "no-start": {"true"}}
		call.Verb = "up"
	case "scale":
		flags = command.ComposeFlags{"detach": {"true"}, "remove-orphans": {"false"}, "scale": call.Args}
		call.Verb = "up"
		call.Args = nil
		for _, scale := range flags["scale"] {
			service, _, _ := strings.Cut(scale, "=")
			call.Args = append(call.Args, service)
		}
	}

	maps.Copy(flags, call.Flags) // the user's flags override the implied ones
	call.Flags = flags

	return call
}

// FollowUnlessDetached gives "up" the meaning that it has in Docker Compose: it stays in the foreground, unless a flag
// says otherwise. A systemd unit or a supervisor relies on that.
func FollowUnlessDetached(call command.ComposeCall) command.ComposeCall {
	if call.Verb != "up" || call.Flags.IsSet("no-start") || call.Flags.IsSet("detach") {
		return call
	}

	implied := "follow"
	if call.Flags.IsSet("wait") {
		implied = "detach"
	}
	call.Flags = maps.Clone(call.Flags)
	call.Flags[implied] = []string{"true"}

	return call
}
