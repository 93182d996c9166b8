// Package httpserver serves the HTTP API that package httpapi defines, on top of an engine. The table in routes.go
// lists all routes, and the OpenAPI document is generated from it.
//
// A handler takes a request whose path and body are decoded, and returns a value or an error; nothing else writes to
// clients. Bad input is refused before anything changes.
package httpserver
