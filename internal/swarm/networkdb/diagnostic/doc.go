// Package diagnostic lets people look into a network database, and try it, by HTTP: the
// commands of the diagnostic server that Docker's networking library has, with answers in
// JSON.
//
//	curl localhost:2000/clusterpeers
//	curl -X POST 'localhost:2000/joinnetwork?nid=net'
//	curl -X POST 'localhost:2000/createentry?nid=net&tname=table&key=k&value=v'
//	curl 'localhost:2000/watchtable?nid=net&tname=table'
//
// The server is for the machine itself. Its handler refuses requests that do not come
// from a loopback address, and those that a web page makes a browser send, which it
// knows by a foreign host name or origin.
package diagnostic
