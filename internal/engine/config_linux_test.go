package engine_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"reflect"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// openWith opens an engine on a host of its own.
func openWith(t *testing.T, config engine.Config) (*engine.Engine, error) {
	t.Helper()
	kerneltest.RequireRoot(t)

	return openOn(t, kerneltest.NewNamespace(t), config)
}

// openOn opens an engine on the host with the given network namespace.
func openOn(t *testing.T, host string, config engine.Config) (*engine.Engine, error) {
	t.Helper()
	config.DataDir = t.TempDir()
	config.ExecRoot = t.TempDir()
	config.HostNamespace = host
	config.Log = slog.New(slog.NewTextHandler(t.Output(), nil))

	e, err := engine.Open(t.Context(), config)
	if err != nil {
		return nil, err
	}
	t.Cleanup(func() {
		defer e.Close()
		for _, c := range e.Containers() {
			fixture.OK(t, c.Delete(context.Background()))
		}
	})
	return e, nil
}

// samples returns values to try for a numeric or boolean type, and none for other types.
func samples(of reflect.Type) []reflect.Value {
	switch zero := reflect.Zero(of); {
	case of.Kind() == reflect.Bool:
		return []reflect.Value{reflect.ValueOf(true)}
	case zero.CanInt(), zero.CanUint(), zero.CanFloat():
		return []reflect.Value{reflect.ValueOf(3).Convert(of), reflect.ValueOf(-1).Convert(of)}
	}
	return nil
}

func TestEachSettingAlone(t *testing.T) {
	for _, field := range reflect.VisibleFields(reflect.TypeFor[engine.Config]()) {
		if !field.IsExported() { // not a setting
			continue
		}

		for _, value := range samples(field.Type) {
			t.Run(fmt.Sprint(field.Name, "=", value), func(t *testing.T) {
				t.Parallel()
				var config engine.Config
				reflect.ValueOf(&config).Elem().FieldByIndex(field.Index).Set(value)

				e, err := openWith(t, config)
				if errors.Is(err, engine.Invalid) {
					t.Log("refused:", err)
					return
				}
				fixture.OK(t, err)

				web := fixture.Must[*engine.Network](t)(e.EnsureNetwork(t.Context(), "web"))
				app := fixture.Must[*engine.Container](t)(e.AddContainer(t.Context(), "app", engine.WithNetwork(web)))
				fixture.OK(t, kerneltest.Ping(app.Namespace(), web.Subnets4[0].Gateway.Addr()))
			})
		}
	}
}

func TestReplacedContainerIsAnnounced(t *testing.T) {
	for _, c := range []struct {
		name      string
		config    engine.Config
		announced bool
	}{
		{"zero", engine.Config{}, true},
		{"once", engine.Config{AnnounceCount: 1}, true},
		{"never", engine.Config{AnnounceCount: -1}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			ctx := t.Context()
			e := fixture.Must[*engine.Engine](t)(openWith(t, c.config))
			web := fixture.Must[*engine.Network](t)(e.EnsureNetwork(ctx, "web"))
			app := fixture.Must[*engine.Container](t)(e.AddContainer(ctx, "app", engine.WithNetwork(web)))
			db := fixture.Must[*engine.Container](t)(e.AddContainer(ctx, "db", engine.WithNetwork(web)))
			address := db.Addresses()[0]
			fixture.OK(t, kerneltest.Ping(app.Namespace(), address))

			db = fixture.Must[*engine.Container](t)(e.AddContainer(ctx, "db", engine.WithNetwork(web), engine.Replace()))
			cached := fixture.Must[[]byte](t)(outputIn(app.Namespace(), "ip", "neighbour", "show", address.String()))
			if mac := db.Endpoints()[0].MAC.String(); strings.Contains(string(cached), mac) != c.announced {
				t.Fatalf("the new container has %s, and its neighbour has cached %q", mac, cached)
			}
			if c.announced {
				fixture.OK(t, kerneltest.Ping(app.Namespace(), address))
			}
		})
	}
}

// The kernel activates a bridge in the background once its first port is up. Until then it drops the bridge's ARP replies, so
// the container's first connection would take a second longer.
func TestBridgeRunsWhenItsFirstContainerIsAdded(t *testing.T) {
	kerneltest.RequireRoot(t)
	host := kerneltest.NewNamespace(t)
	e := fixture.Must[*engine.Engine](t)(openOn(t, host, engine.Config{}))

	for i := range 10 {
		name := fmt.Sprint("web", i)
		web := fixture.Must[*engine.Network](t)(e.EnsureNetwork(t.Context(), name, engine.WithOption("com.docker.network.bridge.name", name)))
		fixture.Must[*engine.Container](t)(e.AddContainer(t.Context(), name, engine.WithNetwork(web)))

		fixture.OK(t, kerneltest.Do(host, func() error {
			bridge, err := net.InterfaceByName(name) // a dump, which does not make the kernel finish that work
			if err == nil && bridge.Flags&net.FlagRunning == 0 {
				return fmt.Errorf("the bridge %s is %v", name, bridge.Flags)
			}
			return err
		}))
	}
}
