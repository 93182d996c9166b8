package firewalld

import "github.com/godbus/dbus/v5"

// The names of our objects in firewalld. A policy's name is limited to 17 characters, because firewalld derives
// iptables chain names from it (max_policy_name_len in its functions.py).
const (
	// Zone is the name of the zone that holds our bridges.
	Zone = "libnetwork"
	// Policy is the name of the firewalld policy that allows traffic to be forwarded into our firewalld zone.
	Policy = "libnetwork-entry"
)

// firewalld's D-Bus names (firewall/config/dbus.py).
const (
	service         = "org.fedoraproject.FirewallD1"
	zoneInterface   = service + ".zone"
	policyInterface = service + ".policy"
	directInterface = service + ".direct"
	ipsetInterface  = service + ".ipset"
	configInterface = service + ".config"

	objectPath = dbus.ObjectPath("/org/fedoraproject/FirewallD1")
	configPath = objectPath + "/config"

	reloadedSignal = service + ".Reloaded"
)

// Names of the bus itself, from the D-Bus specification.
const (
	busService       = "org.freedesktop.DBus"
	ownerSignal      = busService + ".NameOwnerChanged"
	errorAccess      = busService + ".Error.AccessDenied"
	errorMethod      = busService + ".Error.UnknownMethod"
	errorInterface   = busService + ".Error.UnknownInterface"
	errorUnknownPath = busService + ".Error.UnknownObject"
)

// firewalld's error names and codes. The text of an errorFirewalld starts with a code, such as "ZONE_ALREADY_SET: ..."
// (firewall/errors.py).
const (
	errorFirewalld     = service + ".Exception"
	errorNotAuthorized = service + ".NotAuthorizedException"

	codeAlreadyEnabled   = "ALREADY_ENABLED"
	codeZoneAlreadySet   = "ZONE_ALREADY_SET"
	codeNameConflict     = "NAME_CONFLICT"
	codeNotEnabled       = "NOT_ENABLED"
	codeUnknownInterface = "UNKNOWN_INTERFACE"
	codeZoneConflict     = "ZONE_CONFLICT"
	codeInvalidZone      = "INVALID_ZONE"
	codePanicMode        = "PANIC_MODE"
	codeCommandFailed    = "COMMAND_FAILED"
	codeAccessDenied     = "ACCESS_DENIED"
	codeNotAuthorized    = "NOT_AUTHORIZED"
)

const (
	zoneDescription   = "Bridges of container networks. What may pass is decided by libnetwork's own rules."
	policyDescription = "Forwarding to container networks. What may pass is decided by libnetwork's own rules."
)
