package daemon

import (
	"cmp"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/cmd/internal/settings"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/configfile"
	"github.com/docker/libnetwork/internal/netstate"
)

// Defaults for settings that the configuration file omits.
const (
	defaultNetwork         = "bridge"
	defaultDriver          = "bridge"
	defaultBridge          = netstate.DefaultBridge
	defaultShutdownTimeout = 10 * time.Second
	defaultMaxConnections  = 1024
)

// fillDefaults sets the default of each omitted setting. It skips Hosts, whose default depends on systemd.
func fillDefaults(cfg *configfile.File) {
	cfg.Daemon.DefaultDriver = cmp.Or(cfg.Daemon.DefaultDriver, defaultDriver)
	d := &cfg.Dnet
	if d.Plugin != "" {
		// Default to iptables when serving Docker, because Docker's FORWARD policy drops packets that no iptables rule
		// has accepted.
		cfg.Daemon.FirewallBackend = cmp.Or(cfg.Daemon.FirewallBackend, "iptables")
	}
	if !d.NoDefaultNetwork {
		cfg.Daemon.DefaultNetwork = cmp.Or(cfg.Daemon.DefaultNetwork, defaultNetwork)
	}
	d.DefaultBridge = cmp.Or(d.DefaultBridge, defaultBridge)
	d.LogFormat = cmp.Or(d.LogFormat, configfile.LogText)
	d.LogLevel = cmp.Or(d.LogLevel, "info")
	d.ShutdownTimeout = cmp.Or(d.ShutdownTimeout, defaultShutdownTimeout)
	d.MaxConnections = cmp.Or(d.MaxConnections, defaultMaxConnections)
}

// logLevel returns the log level of a validated configuration.
func logLevel(cfg *configfile.File) slog.Level {
	if cfg.Daemon.Debug {
		return slog.LevelDebug
	}
	var level slog.Level
	_ = level.UnmarshalText([]byte(cfg.Dnet.LogLevel)) // cannot fail: the configuration has been validated
	return level
}

// effective returns the effective configuration as lines of TOML.
func effective(cfg *configfile.File) []string {
	dnet := cfg.Dnet
	if len(dnet.Hosts) == 0 {
		dnet.Hosts = []string{settings.DefaultHost}
	}
	lines := slices.Concat(table("daemon", cfg.Daemon), []string{""}, table("dnet", dnet))
	if i := slices.Index(lines, "distrustimagelabels = false"); i >= 0 && cfg.DistrustsNewImageLabels() {
		lines[i] = "# distrustimagelabels is not set"
	}
	for i, client := range []configfile.Client{cfg.Scopes.Global.Client, cfg.Scopes.Local.Client} {
		if client.Provider != "" {
			lines = append(append(lines, ""), table([]string{"scopes.global.client", "scopes.local.client"}[i], client)...)
		}
	}
	return lines
}

// table returns a struct as the lines of a TOML table, with its field names as keys.
func table(name string, settings any) []string {
	lines := []string{"[" + name + "]"}
	v := reflect.ValueOf(settings)
	for i := range v.NumField() {
		lines = append(lines, strings.ToLower(v.Type().Field(i).Name)+" = "+literal(v.Field(i).Interface()))
	}
	return lines
}

func literal(value any) string {
	switch value := value.(type) {
	case string, time.Duration, configfile.ConntrackLimit:
		return fmt.Sprintf("%q", value)
	case configfile.DockerAPI:
		if !value.Workers() {
			return literal(value.On())
		}
		return literal(string(value))
	case []string:
		return list(value)
	case []configfile.AddressPool:
		return list(value)
	case configfile.AddressPool:
		return fmt.Sprintf("{base = %q, size = %d}", value.Base, value.Size)
	case []configfile.RoutedAddress:
		return list(value)
	case configfile.RoutedAddress:
		return fmt.Sprintf("{address = %q, command = %s, timeout = %q}", value.Address, list(value.Command), cmp.Or(value.Timeout, cnm.DefaultRouteTimeout))
	}
	return fmt.Sprint(value)
}

func list[E any](elements []E) string {
	texts := make([]string, len(elements))
	for i, element := range elements {
		texts[i] = literal(element)
	}
	return "[" + strings.Join(texts, ", ") + "]"
}
