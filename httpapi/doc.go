// Package httpapi defines the request and response types of dnet's REST API, and maps error kinds to HTTP statuses,
// exit codes and CNI codes. The dnet daemon serves the API, and package client calls it.
//
// The API is compatible with the legacy libnetwork API of 2017: its routes, bodies and field names still work, and
// objects have only gained fields. Bodies are JSON. Errors are plain text, unless the client accepts application/json;
// see [Error].
//
// Every path is also served under one leading version element, as in /v1.0/networks. That element is ignored.
package httpapi
