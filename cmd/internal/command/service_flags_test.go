package command

import (
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/docker/libnetwork/httpapi"
)

// Every field of the requests of "service create" and "service update" must be settable with a flag.
func TestServiceFlagsFillTheirRequests(t *testing.T) {
	const both = " --alias www --check tcp:80 --session-affinity ClientIP --prefer-local --port http=80 --publish 192.0.2.100:80:80 --floating --publish-on rack1 shop.web"
	for line, request := range map[string]any{
		"service create --ip 172.30.0.9 --ip fd00::9 --endpoint-mode vip" + both: &httpapi.BalancedServiceCreate{Labels: map[string]string{"has": "no flag"}},
		"service update" + both: &httpapi.BalancedServiceUpdate{},
	} {
		sent, socket := make(chan error, 1), filepath.Join(t.TempDir(), "s")
		listener, err := net.Listen("unix", socket)
		if err != nil {
			t.Fatal(err)
		}
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodGet { // the client asks which fields the daemon knows
				http.ServeFile(w, r, "../../../httpapi/openapi.json")
				return
			}
			sent <- json.NewDecoder(r.Body).Decode(request)
			http.Error(w, "that was all", http.StatusBadRequest)
		}))
		_ = server.Listener.Close() // it has accepted nothing
		server.Listener = listener
		server.Start()
		said, err := os.Create(filepath.Join(t.TempDir(), "output"))
		if err != nil {
			t.Fatal(err)
		}
		Run(t.Context(), Options{
			Args: strings.Fields(line), Stdout: said, Stderr: said,
			Getenv: func(key string) string { return map[string]string{"DNET_HOST": "unix://" + socket}[key] },
		})
		server.Close()
		if err := said.Close(); err != nil || len(sent) == 0 || <-sent != nil {
			text, _ := os.ReadFile(said.Name()) // only for the message
			t.Fatalf("%s sends no valid request, and says %s", line, text)
		}
		fields := reflect.ValueOf(request).Elem()
		for i := range fields.NumField() {
			if fields.Field(i).IsZero() {
				t.Errorf("no flag sets %s.%s in: %s", fields.Type(), fields.Type().Field(i).Name, line)
			}
		}
	}
}
