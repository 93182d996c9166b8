package engine_test

import (
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

func TestRefusedReplacementKeepsTheContainer(t *testing.T) {
	ctx := t.Context()
	e := openEngine(t)
	web := fixture.Must[*engine.Network](t)(e.EnsureNetwork(ctx, "web", engine.WithSubnet("10.88.0.0/24")))
	deleted := fixture.Must[*engine.Network](t)(e.EnsureNetwork(ctx, "deleted"))
	fixture.OK(t, e.DeleteNetwork(ctx, deleted))

	at := func(address string) engine.ContainerOption {
		return engine.WithNetwork(web, engine.WithAddress(address))
	}
	app := fixture.Must[*engine.Container](t)(e.AddContainer(ctx, "app", at("10.88.0.8"), engine.Publish("8080:80")))
	db := fixture.Must[*engine.Container](t)(e.AddContainer(ctx, "db", at("10.88.0.9"), engine.Publish("5432:5432")))

	for name, options := range map[string][]engine.ContainerOption{
		"bad DNS server":    {engine.WithDNS("here")},
		"missing namespace": {engine.WithNamespace("/run/missing")},
		"deleted network":   {engine.WithNetwork(web), engine.WithNetwork(deleted)},
		"network twice":     {engine.WithNetwork(web), engine.WithNetwork(web)},
		"foreign address":   {at("10.99.0.9")},
		"address in use":    {at("10.88.0.8")},
		"gateway's address": {at("10.88.0.1")},
		"multicast MAC":     {engine.WithNetwork(web, engine.WithMAC("03:00:00:00:00:01"))},
		"port in use":       {engine.WithNetwork(web), engine.Publish("8080:80")},
	} {
		_, usual := e.AddContainer(ctx, "new", options...)
		_, err := e.AddContainer(ctx, "db", append(options, engine.Replace())...)
		if err == nil || cnm.KindOf(err) != cnm.KindOf(usual) {
			t.Errorf("%s: got %v, want the kind %q, as in: %v", name, err, cnm.KindOf(usual), usual)
		}
		if len(db.Addresses()) == 0 {
			t.Fatalf("%s: the old container is gone", name)
		}
	}
	fixture.OK(t, kerneltest.Ping(app.Namespace(), db.Addresses()[0]))

	fixture.Must[*engine.Container](t)(e.AddContainer(ctx, "db", at("10.88.0.9"), engine.Publish("5432:5432"), engine.Replace()))
}
