// Package protocol defines the messages of Docker's plugin protocol, version 1. Each call is an HTTP POST of a JSON
// object to /Type.Method, answered with a JSON object. Both sides use these types, which have no behaviour.
//
// Subnets and addresses are plain text, which the receiver must validate. Each side ignores fields that it does not
// know.
package protocol

// ContentType is the media type of a plugin's replies. Callers send it in the Accept header. The messages in this
// package are the same in protocol versions 1.1 and 1.2.
const ContentType = "application/vnd.docker.plugins.v1.1+json"

// The plugin types. A method's name starts with its plugin type, as in NetworkDriver.Join.
const (
	NetworkDriver = "NetworkDriver"
	IpamDriver    = "IpamDriver"
)

// Activate is the method that returns the types a plugin implements. It is called once, with an empty body.
const Activate = "Plugin.Activate"

// Activation is the reply to Activate.
type Activation struct {
	// Implements lists the plugin's types: NetworkDriver, IpamDriver or both.
	Implements []string
}

// Empty is a request or reply without fields.
type Empty struct{}

// Failure is an error reply. A network driver puts the message in Err. An IPAM driver puts it in Error if the status is
// 200, and in Err otherwise.
type Failure struct {
	Err   string `json:",omitempty"`
	Error string `json:",omitempty"`
}
