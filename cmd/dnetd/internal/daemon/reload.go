package daemon

import (
	"bytes"
	"encoding/json"
	"os"
	"reflect"
	"runtime/pprof"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/configfile"
	"github.com/docker/libnetwork/internal/diag/bundle"
	"github.com/docker/libnetwork/internal/util/atomicfile"
)

// reload applies the settings that can change at run time: the log level, labels, certificates and token. An invalid file changes
// nothing.
func (d *daemon) reload() {
	if err := d.notifier.reloading(); err != nil {
		d.log.Error("notify systemd", "error", err)
	}
	defer func() {
		if err := d.notifier.send("READY=1"); err != nil {
			d.log.Error("notify systemd", "error", err)
		}
	}()
	fresh, path, err := d.options.load()
	if err != nil {
		d.log.Error("reload: the configuration stays as it was", "error", err)
		return
	}
	certs, err := loadTLS(&fresh.Dnet)
	if err != nil {
		d.log.Error("reload: the configuration stays as it was", "error", err)
		return
	}
	token, err := loadToken(&fresh.Dnet)
	if err != nil {
		d.log.Error("reload: the configuration stays as it was", "error", err)
		return
	}
	had, hadToken := d.certs.current.Load() != nil, d.token.Load() != nil
	if had && certs != nil {
		d.certs.current.Store(certs)
	}
	if hadToken && token != nil {
		d.token.Store(token)
	}
	d.labels.Store(&fresh.Daemon.Labels)
	d.level.Set(logLevel(fresh))
	refused := unchangeable(d.config, fresh)
	if d.config.DistrustsNewImageLabels() != fresh.DistrustsNewImageLabels() && !slices.Contains(refused, "dnet.distrustimagelabels") {
		refused = append(refused, "dnet.distrustimagelabels")
	}
	if had != (certs != nil) {
		// Turning TLS on or off needs a restart.
		refused = append(refused, "dnet.tlscacert", "dnet.tlscert", "dnet.tlskey")
	}
	if hadToken != (token != nil) {
		refused = append(refused, "dnet.tokenfile")
	}
	for _, key := range refused {
		d.log.Warn("reload: this change takes effect only after a restart", "key", key)
	}
	d.log.Info("reloaded", "file", path)
}

// unchangeable returns the names of the changed settings that need a restart.
func unchangeable(old, fresh *configfile.File) []string {
	free := map[string]bool{"LogLevel": true, "TLSCACert": true, "TLSCert": true, "TLSKey": true, "TokenFile": true, "Debug": true, "Labels": true}
	var keys []string
	for _, table := range []struct {
		name     string
		from, to reflect.Value
	}{
		{"daemon", reflect.ValueOf(old.Daemon), reflect.ValueOf(fresh.Daemon)},
		{"cluster", reflect.ValueOf(old.Cluster), reflect.ValueOf(fresh.Cluster)},
		{"orchestration", reflect.ValueOf(old.Orchestration), reflect.ValueOf(fresh.Orchestration)},
		{"dnet", reflect.ValueOf(old.Dnet), reflect.ValueOf(fresh.Dnet)},
	} {
		for i := range table.from.NumField() {
			name := table.from.Type().Field(i).Name
			if !free[name] && !reflect.DeepEqual(table.from.Field(i).Interface(), table.to.Field(i).Interface()) {
				keys = append(keys, table.name+"."+strings.ToLower(name))
			}
		}
	}
	if !reflect.DeepEqual(old.Scopes, fresh.Scopes) {
		keys = append(keys, "scopes")
	}
	return keys
}

// dump writes the records and goroutine stacks to a file, and logs its path.
func (d *daemon) dump() {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetIndent("", "  ")
	if err := encoder.Encode(bundle.State(d.engine())); err != nil {
		d.log.Error("dump the state", "error", err)
	}
	// Debug level 2 prints the stacks as a panic does, including how long each goroutine has been blocked.
	if err := pprof.Lookup("goroutine").WriteTo(&out, 2); err != nil {
		d.log.Error("dump the goroutines", "error", err)
	}
	path := d.dumpPath()
	if err := os.MkdirAll(d.config.Daemon.ExecRoot, 0o755); err != nil {
		d.log.Error("dump", "error", err)
		return
	}
	if err := atomicfile.Write(path, out.Bytes(), 0o600); err != nil {
		d.log.Error("dump", "error", err)
		return
	}
	d.log.Info("dumped the state and all goroutines", "file", path)
}
