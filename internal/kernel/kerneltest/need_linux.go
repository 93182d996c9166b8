package kerneltest

import "testing"

// need calls NeedFeature. Its counterpart on other systems does nothing.
func need(t testing.TB, features ...Feature) {
	t.Helper()
	NeedFeature(t, features...)
}
