package versions

import "testing"

func TestRecordedVersionMayNotUseThisMachine(t *testing.T) {
	present := Present{Model: decode[Model](t, `{"services": {"web": {"security_opt": ["seccomp=/etc/own.json"]}}}`)}
	present.Model.Variables = map[string]string{"TOKEN": "secret"}

	for private, isAllowed := range map[string]bool{
		`"definition": {"command": ["echo", "$$TOKEN"]}`:       true,
		`"definition": {"command": ["echo", "$TOKEN"]}`:        false,
		`"definition": {"command": ["$$$TOKEN", "echo"]}`:      false,
		`"definition": {"labels": {"${TOKEN}": ""}}`:           false,
		`"definition": {"extends": {"file": "/etc/a.yaml"}}`:   false,
		`"definition": {"provider": {"type": "sh"}}`:           false,
		`"definition": {"use_api_socket": true}`:               false,
		`"definition": {"security_opt": ["seccomp=a.json"]}`:   true,
		`"definition": {"security_opt": ["seccomp:../a"]}`:     false,
		`"definition": {"security_opt": ["seccomp=/etc/key"]}`: false,

		`"definition": {"security_opt": ["seccomp=/etc/own.json"]}`: true,

		`"definition": {"post_start": [{"environment": {"TOKEN": "own", "UNSET": null}}]}`: true,
		`"definition": {"post_start": [{"environment": {"TOKEN": null}}]}`:                 false,
		`"definition": {"pre_stop": [{"environment": ["TOKEN"]}]}`:                         false,
		`"definition": {"pre_start": [{"env_file": ["/etc/key"]}]}`:                        false,
		`"definition": {"pre_start": [{"label_file": ["/etc/key"]}]}`:                      false,
		`"definition": {"pre_start": [{"security_opt": ["seccomp=/etc/key"]}]}`:            false,
		`"definition": {"pre_start": [{"use_api_socket": true}]}`:                          false,

		`"configs": {"c": {"content": "text"}}`:      true,
		`"configs": {"c": {"content": "$TOKEN"}}`:    false,
		`"configs": {"c": {"environment": "TOKEN"}}`: false,
	} {
		restoration := Restoration{Service: "web", Version: decode[*Version](t, "{"+private+"}")}
		if err := restoration.Check(present); (err == nil) != isAllowed {
			t.Errorf("%s: got %v", private, err)
		}
	}
}

func TestKeyThatIsNoTextCannotHideAVariable(t *testing.T) {
	if CheckLiteral(map[any]any{1: "$TOKEN"}) == nil {
		t.Error("the variable is accepted")
	}
}
