// Package deploy tests dnet compose with real Docker, Compose and sshd. It has tests only.
package deploy
