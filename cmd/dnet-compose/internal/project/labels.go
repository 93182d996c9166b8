package project

// LabelService is the container label that names the dnet service of which it is a backend.
const LabelService = "dnet.service"

// NamesService reports whether a value of LabelService applies to the dnet service with a name on a network.
func NamesService(label, name, network string) bool {
	return label == name || label == name+"."+network
}

// LabelLocal keeps a service's ports to the hosts of its backends.
const LabelLocal = LabelService + ".publish-local"

// LabelPublish is the container label that lists a service's published ports.
const LabelPublish = LabelService + ".publish"

// LabelPreferLocal makes the clients of a dnet service prefer the backends on their own host.
const LabelPreferLocal = LabelService + "." + OptPreferLocal

// LabelEndpointMode is the container label that makes the name of its dnet service resolve to the backends.
const LabelEndpointMode = LabelService + ".endpoint-mode"

// LabelNumber is the same for a container and its successor.
const LabelNumber = "com.docker.compose.container-number"

// LabelHash holds the checksum of a container's settings. On a policy, it holds a checksum of the policy as written in the
// Compose file, because the daemon returns policies in a normalized form, which cannot be compared with the file.
const LabelHash = "com.docker.compose.config-hash"

// LabelProject is the label in which Compose names the project of a container or network.
const LabelProject = "com.docker.compose.project"

// LabelWorkingDir is the label in which Compose names the directory of a container's project.
const LabelWorkingDir = LabelProject + ".working_dir"

// LabelMounts is the container label that changes when one of a service's mounts has been replaced, so that Compose recreates the
// container. Its value is a checksum of the mounted files. If there are injected values, InjectedMark and their checksum follow. If a
// container is out of date although both checksums match, as after its directory was replaced, a dot and that container's ID follow.
//
// The name must not begin with "dnet.", because the daemon warns of each such label that it does not know.
const LabelMounts = "dnet-compose.mounts"

// LabelSourceCheck is the container label that says whether the source check is on for a service with NET_ADMIN: "true" or "false".
// Without the label, the check is on.
const LabelSourceCheck = "dnet-compose.source-check"

// LabelComposeService is the label in which Compose names the service of a container.
const LabelComposeService = "com.docker.compose.service"

// LabelComposeVersion is the label in which Compose names its own version.
const LabelComposeVersion = "com.docker.compose.version"
