package netlabel_test

import (
	"strings"
	"testing"

	"github.com/docker/libnetwork/netlabel"
)

// oddLabels are of all sorts: key, an arrow, and value.
const oddLabels = `a=b → a → b
a → a → 
a= → a → 
=b →  → b
= →  → 
== →  → =
=== →  → ==
a==b → a → =b
a=b=c → a → b=c
a=b= → a → b=
a==  → a → = 
 a=b →  a → b
a =b → a  → b
a= b → a →  b
a = b → a  →  b
a b=c d → a b → c d
A=B → A → B
a.b.c=d → a.b.c → d
com.docker.network.driver.mtu=1400 → com.docker.network.driver.mtu → 1400
com.docker.network.driver.mtu="1400" → com.docker.network.driver.mtu → "1400"
com.docker.network.driver.mtu='1400' → com.docker.network.driver.mtu → '1400'
com.docker.network.driver.mtu=-1 → com.docker.network.driver.mtu → -1
com.docker.network.driver.mtu=1e3 → com.docker.network.driver.mtu → 1e3
com.docker.network.driver.mtu:1400 → com.docker.network.driver.mtu:1400 → 
com.docker.network.driver.mtu 1400 → com.docker.network.driver.mtu 1400 → 
com.docker.network.bridge.name=br-0 → com.docker.network.bridge.name → br-0
com.docker.network.enable_ipv6=true → com.docker.network.enable_ipv6 → true
com.docker.network.enable_ipv6=TRUE → com.docker.network.enable_ipv6 → TRUE
com.docker.network.enable_ipv6 → com.docker.network.enable_ipv6 → 
com.docker.network.gateway=10.0.0.1/24 → com.docker.network.gateway → 10.0.0.1/24
com.docker.network.gateway=2001:db8::1/64 → com.docker.network.gateway → 2001:db8::1/64
com.docker.network.endpoint.macaddress=02:42:ac:11:00:02 → com.docker.network.endpoint.macaddress → 02:42:ac:11:00:02
com.docker.network.endpoint.sysctls=net.ipv4.conf.IFNAME.log_martians=1,a=2 → com.docker.network.endpoint.sysctls → net.ipv4.conf.IFNAME.log_martians=1,a=2
com.docker.network.driver.overlay.vxlanid_list=4096,4097 → com.docker.network.driver.overlay.vxlanid_list → 4096,4097
url=https://example.org/?a=b&c=d#e → url → https://example.org/?a=b&c=d#e
base64=YWJj== → base64 → YWJj==
json={"a":"b=c"} → json → {"a":"b=c"}
yaml=a: b → yaml → a: b
path=/a/b=c/d → path → /a/b=c/d
path=C:\a\b → path → C:\a\b
a\=b → a\ → b
"a=b" → "a → b"
'a=b' → 'a → b'
a:=b → a: → b
a+=b → a+ → b
a!=b → a! → b
a<=b → a< → b
a≠b → a≠b → 
a＝b → a＝b → 
ä=ö → ä → ö
名=値 → 名 → 値
🐳=🐋 → 🐳 → 🐋
-=- → - → -
--a=b → --a → b
-a=b → -a → b
.=. → . → .
..=.. → .. → ..
/=/ → / → /
%3D=%3D → %3D → %3D
%s=%d → %s → %d
$a=$b → $a → $b
${a}=${b} → ${a} → ${b}
$(a)=$(b) → $(a) → $(b)
a;b=c → a;b → c
a,b=c → a,b → c
a=b,c=d → a → b,c=d
a=b;c=d → a → b;c=d
a=b c=d → a → b c=d
a=b&c=d → a → b&c=d
#a=b → #a → b
a=#b → a → #b
a=b#c → a → b#c
//a=b → //a → b
a|b=c → a|b → c
a*=* → a* → *
a?=? → a? → ?
[a]=[b] → [a] → [b]
{a}={b} → {a} → {b}
(a)=(b) → (a) → (b)
<a>=<b> → <a> → <b>
a~=~ → a~ → ~
@a=@b → @a → @b
^=^ → ^ → ^
a_b=c_d → a_b → c_d
a-b=c-d → a-b → c-d
0=0 → 0 → 0
00=00 → 00 → 00
1=true → 1 → true
true=1 → true → 1
null=null → null → null
nil=nil → nil → nil
NaN=Inf → NaN → Inf
key=value → key → value
KEY=value → KEY → value
key=VALUE → key → VALUE
a.=b → a. → b
.a=b → .a → b
a..b=c → a..b → c`

func TestOddLabels(t *testing.T) {
	labels := map[string][2]string{
		"": {}, "\n": {"\n", ""}, "a\n=b": {"a\n", "b"}, "a=\nb": {"a", "\nb"}, "\t=\t": {"\t", "\t"}, "a\x00=b": {"a\x00", "b"}, "\xff=\xfe": {"\xff", "\xfe"}, "a\r=b\r\n": {"a\r", "b\r\n"},
		strings.Repeat("a", 1<<20) + "=" + strings.Repeat("=", 1<<20): {strings.Repeat("a", 1<<20), strings.Repeat("=", 1<<20)},
	}
	for line := range strings.SplitSeq(oddLabels, "\n") {
		parts := strings.Split(line, " → ")
		if len(parts) != 3 {
			t.Fatalf("%q has no two arrows", line)
		}
		labels[parts[0]] = [2]string{parts[1], parts[2]}
	}
	if len(labels) < 100 {
		t.Errorf("there are only %d labels", len(labels))
	}
	for label, want := range labels {
		key, value := netlabel.KeyValue(label)
		if key != want[0] || value != want[1] || netlabel.Key(label) != key || netlabel.Value(label) != value {
			t.Errorf("%.80q: got %.80q and %.80q, want %.80q", label, key, value, want)
		}
	}
}

// FuzzKeyValue checks that nothing gets lost.
func FuzzKeyValue(f *testing.F) {
	for line := range strings.SplitSeq(oddLabels, "\n") {
		label, _, _ := strings.Cut(line, " → ")
		f.Add(label)
	}
	f.Fuzz(func(t *testing.T, label string) {
		key, value := netlabel.KeyValue(label)
		if strings.Contains(key, "=") || (key+"="+value != label && key != label) {
			t.Errorf("%q gives %q and %q", label, key, value)
		}
	})
}
