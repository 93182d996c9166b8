// Package remote tests a controller that depends on other processes: plugins and a shared store.
package remote
