package httpserver_test

// accessStory has the refusals of host access and peers. The tests of the daemon add a real peer.
func accessStory() []step {
	return []step{
		{"POST", "/networks", `{"name":"local"}`, 201, ``, ""},
		{"POST", "/networks/local/update", `{"host_access":true}`, 400, `only for overlay networks`, ""},
		{"POST", "/networks/local/update", `{"host_access":false}`, 200, `^$`, ""},
		{"POST", "/networks/nothing/update", `{"host_access":true}`, 404, `network "nothing"`, ""},
		{"POST", "/peers", `{"name":"laptop","networks":["local"],"public_key":"short"}`, 400, `32 bytes in base64`, ""},
		{"POST", "/peers", `{"name":"laptop","networks":["nothing"],"public_key":"AQAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="}`, 404, `network "nothing"`, ""},
		{"GET", "/peers", "", 200, `^\[\]`, ""},
		{"DELETE", "/peers/laptop", "", 404, `peer "laptop": not found`, ""},
		{"DELETE", "/networks/local", "", 200, ``, ""},
	}
}
