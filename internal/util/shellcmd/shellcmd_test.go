package shellcmd

import "testing"

func TestCommand(t *testing.T) {
	create := New("dnet policy create", "allow1.shop").Switch("--egress")
	for _, c := range []struct{ got, want string }{
		{Line("dnet cluster rm", "host-2"), "dnet cluster rm host-2"},
		{Line("dnet cluster rm", "w;touch${IFS}x"), "dnet cluster rm 'w;touch${IFS}x'"},
		{Line("dnet cluster rm", "--force"), "dnet cluster rm -- --force"},
		{Line("dnet cluster rm", "a\x1b[2J'"), `dnet cluster rm $'a\033[2J\047'`},
		{Line("dnet why", "outside", "[fd00::1]:80"), "dnet why outside '[fd00::1]:80'"},
		{Line("dnet apply -f", "-"), "dnet apply -f -"},
		{create.Flag("--for", "app=a b", "").Flag("--allow", "x:1", "-y").String(), "dnet policy create allow1.shop --egress --for 'app=a b' --allow x:1 --allow -y"},
		{create.String(), "dnet policy create allow1.shop --egress"},
		{New("dnet policy create", "-p").Flag("--to", "a=b").String(), "dnet policy create --to a=b -- -p"},
		{New("dnet exec", "web").Program("ss", "-ltn").String(), "dnet exec web -- ss -ltn"},
		{New("dnet exec", "-web").Program("ss", "-ltn").String(), "dnet exec -- -web -- ss -ltn"},
	} {
		if c.got != c.want {
			t.Errorf("got  %s\nwant %s", c.got, c.want)
		}
	}
}
