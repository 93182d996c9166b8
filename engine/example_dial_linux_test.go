package engine_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"

	"github.com/docker/libnetwork/engine"
)

// The program serves HTTP in one container, and requests a page from another.
func ExampleContainer_DialContext() {
	ctx := context.Background()
	e, err := engine.Open(ctx, engine.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer e.Close()

	previews, err := e.EnsureNetwork(ctx, "previews")
	if err != nil {
		log.Fatal(err)
	}
	defer e.DeleteNetwork(ctx, previews) //nolint:errcheck // an example

	site, err := e.AddContainer(ctx, "site", engine.WithNetwork(previews))
	if err != nil {
		log.Fatal(err)
	}
	defer site.Delete(ctx) //nolint:errcheck // an example

	visitor, err := e.AddContainer(ctx, "visitor", engine.WithNetwork(previews))
	if err != nil {
		log.Fatal(err)
	}
	defer visitor.Delete(ctx) //nolint:errcheck // an example

	listener, err := site.Listen(ctx, "tcp", ":80")
	if err != nil {
		log.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = fmt.Fprintln(w, "hello from", r.Host)
	})}
	go server.Serve(listener) //nolint:errcheck // it ends with Close
	defer server.Close()      //nolint:errcheck // an example

	client := &http.Client{Transport: &http.Transport{DialContext: visitor.DialContext}}
	defer client.CloseIdleConnections()

	response, err := client.Get("http://site/")
	if err != nil {
		log.Fatal(err)
	}
	defer response.Body.Close() //nolint:errcheck // only read

	_, _ = io.Copy(os.Stdout, response.Body)
	// Output: hello from site
}
