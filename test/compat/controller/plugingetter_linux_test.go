package controller_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/test/fixture"
)

// getter is an engine that has found a plugin by itself, and talks to it in its own way.
type getter struct{ m *fixture.Maker }

func (g getter) Get(name, capability string, _ int) (config.Plugin, error) {
	if name != "engines" || capability != "NetworkDriver" {
		return nil, fmt.Errorf("the engine has no %q", name)
	}
	return g, nil
}

func (g getter) GetAllByCap(string) ([]config.Plugin, error)                  { return nil, nil }
func (g getter) Handle(string, func(name string, client config.PluginClient)) {}
func (g getter) Name() string                                                 { return "engines" }
func (g getter) BasePath() string                                             { return "" }
func (g getter) IsV1() bool                                                   { return false }
func (g getter) Client() config.PluginClient                                  { return g }

func (g getter) Call(method string, args, ret any) error {
	body, err := json.Marshal(args)
	if err != nil {
		return err
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "unix", g.m.Socket())
	}}}
	response, err := client.Post("http://plugin/"+method, "application/json", bytes.NewReader(body))
	if err != nil {
		return err
	}
	defer response.Body.Close() //nolint:errcheck // it is only read
	answer, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", response.Status, answer)
	}
	return json.Unmarshal(answer, ret)
}

// An engine that embeds the library may find plugins itself.
func TestPluginGetter(t *testing.T) {
	s := fixture.NewScratch(t)
	m := fixture.NewMaker(t, s)
	m.JoinAnswer = `{"InterfaceName":{"SrcName":%q,"DstPrefix":"eth"},"DisableGatewayService":true}`
	c := s.Open(t, config.OptionPluginGetter(getter{m}))
	if _, err := c.NewNetwork("maker", "web", ""); !errors.Is(err, cnm.NotFound) {
		t.Errorf("a plugin that the engine does not have: %v", err)
	}
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("engines", "web", ""))
	one, two := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("one")), fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("two"))
	epOne, epTwo := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("one")), fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("two"))
	fixture.OK(t, epOne.Join(one))
	fixture.OK(t, epTwo.Join(two))
	fixture.Ping(t, one, fixture.Address(epTwo))
	fixture.OK(t, one.Delete())
	fixture.OK(t, two.Delete())
	fixture.OK(t, n.Delete())
	m.Want("CreateNetwork", "CreateEndpoint", "CreateEndpoint", "Join", "Join", "Leave", "DeleteEndpoint", "Leave", "DeleteEndpoint", "DeleteNetwork")
	s.WantEmpty(t)
}
