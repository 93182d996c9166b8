package release

import (
	"cmp"
	"testing"
)

func TestCompare(t *testing.T) {
	ordered := []string{
		"", "0.9.0~dev", "0.9.0", "0.9.1", "0.10.0~dev", "0.10.0~git20270101.b", "0.10.0~git20270102.a",
		"0.10.0~git20270102.a.dirty", "0.10.0~rc1", "0.10.0",
		"1.0.0", "1.9", "1.48", "v2.40.1-desktop.1", "5.14.0-427.el9.x86_64", "5.15.167.4-microsoft-standard-WSL2", "28",
	}

	for i, a := range ordered {
		for j, b := range ordered {
			if got, want := Compare(a, b), cmp.Compare(i, j); got != want {
				t.Errorf("%q and %q: got %d, want %d", a, b, got, want)
			}
		}
	}
}

func TestIsBefore(t *testing.T) {
	for _, test := range []struct {
		version, minimum        string
		isBefore, isKnownBefore bool
	}{
		{"6.1.0-18-amd64", "6.1", false, false},
		{"6.1.0-18-amd64", "6.6", true, true},
		{"5.14.0-427.el9.x86_64", "5.11", false, false},
		{"6.6.58_1", "6.6", false, false},
		{"6.12.0+", "6.7", false, false},
		{"5.4-rc1", "5.18", true, true},
		{"28.5.2+dfsg", "28", false, false},
		{"28.0.0-rc.1", "28", false, false},
		{"20.10.24+dfsg1", "28", true, true},
		{"17.03.0-ce", "17", false, false},
		{"2.33.0+ds1-0ubuntu1~24.04.1", "2.33", false, false},
		{"0.10.0~git20270101.b", "0.10.0", false, false},
		{"0.9.0", "0.10.0", true, true},
		{"dev", "28", true, false},
		{"3f2a9c1", "28", true, false},
		{"", "28", true, false},
	} {
		isBefore, isKnownBefore := IsBefore(test.version, test.minimum), IsKnownBefore(test.version, test.minimum)
		if isBefore != test.isBefore || isKnownBefore != test.isKnownBefore {
			t.Errorf("%+v: got %v and %v", test, isBefore, isKnownBefore)
		}
	}
}
