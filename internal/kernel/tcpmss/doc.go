// Package tcpmss limits the maximum segment size (MSS) of TCP sockets.
package tcpmss
