// Package controller tests the top-level package, the legacy API, as its callers use it.
package controller
