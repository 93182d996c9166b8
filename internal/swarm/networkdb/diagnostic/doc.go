// Package diagnostic serves an HTTP API for inspecting and modifying a network database. It has the commands of the
// diagnostic server in Docker's networking library, with JSON responses.
//
//	curl localhost:2000/clusterpeers
//	curl -X POST 'localhost:2000/joinnetwork?nid=net'
//	curl -X POST 'localhost:2000/createentry?nid=net&tname=table&key=k&value=v'
//	curl 'localhost:2000/watchtable?nid=net&tname=table'
//
// The API is for local use only. The handler rejects requests that do not come from a loopback address. It also rejects
// requests that a web page makes a browser send, which it recognises by a foreign Host header or by an Origin header.
package diagnostic
