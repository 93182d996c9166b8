package survey

import "testing"

func FuzzParseSave(f *testing.F) {
	f.Add("*filter\n:INPUT ACCEPT [0:0]\n:FORWARD DROP [0:0]\n:DOCKER-USER - [0:0]\n-A DOCKER-USER -s 192.0.2.1/32 -j DROP\n-A DOCKER-USER -j RETURN\n-A INPUT -j DROP\nCOMMIT\n")
	f.Add(":FORWARD\n-A  -j DROP\n::\n-A DOCKER-USER ")
	f.Fuzz(func(t *testing.T, text string) {
		report := &Report{}
		(&surveyor{report: report}).parseSave("ip", "filter", text)
		for _, c := range report.Chains {
			if c.Drops != (c.Why != "") || c.Hook == "" || c.Name == "" {
				t.Errorf("%q: %+v", text, c)
			}
		}
	})
}

func TestParseNeighborTable(t *testing.T) {
	const header = "entries  allocs   table_fulls\n"
	got, err := parseNeighborTable(header + "00000400 000141df 0000000a\n00000400 00012d60 00000010\n")
	if want := (NeighborTable{Entries: 1024, Overflows: 26}); got != want || err != nil {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
	if got, err := parseNeighborTable(header + "00000400\n"); err == nil {
		t.Errorf("a short row gives %+v", got)
	}
}
