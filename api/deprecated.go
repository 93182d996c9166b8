package api

import (
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// Constants of the REST API.
//
// Deprecated: Use the same names in package httpapi.
const (
	LabelPlugin     = httpapi.LabelPlugin
	LifetimeProcess = httpapi.LifetimeProcess
	LevelOK         = httpapi.LevelOK
	LevelInfo       = httpapi.LevelInfo
	LevelWarning    = httpapi.LevelWarning
	LevelError      = httpapi.LevelError
)

// Requests and responses of the REST API.
//
// Deprecated: Use the same names in package httpapi.
//
//nolint:revive // each type is documented where it is defined
type (
	EndpointSummary     = httpapi.EndpointSummary
	Endpoint            = httpapi.Endpoint
	Route               = httpapi.Route
	EndpointCreate      = httpapi.EndpointCreate
	EndpointJoin        = httpapi.EndpointJoin
	ServiceCreate       = httpapi.ServiceCreate
	ServiceDelete       = httpapi.ServiceDelete
	Error               = httpapi.Error
	Network             = httpapi.Network
	Subnet              = httpapi.Subnet
	Holder              = httpapi.Holder
	NetworkCreate       = httpapi.NetworkCreate
	IPAMConfig          = httpapi.IPAMConfig
	NetworkConnect      = httpapi.NetworkConnect
	NetworkDisconnect   = httpapi.NetworkDisconnect
	PruneReport         = httpapi.PruneReport
	PortMapping         = httpapi.PortMapping
	Sandbox             = httpapi.Sandbox
	ExtraHost           = httpapi.ExtraHost
	SandboxCreate       = httpapi.SandboxCreate
	TransportPort       = httpapi.TransportPort
	PortBinding         = httpapi.PortBinding
	SandboxKey          = httpapi.SandboxKey
	SandboxStatistics   = httpapi.SandboxStatistics
	InterfaceStatistics = httpapi.InterfaceStatistics
	Resolution          = httpapi.Resolution
	Info                = httpapi.Info
	Version             = httpapi.Version
	Health              = httpapi.Health
	Event               = httpapi.Event
	RepairReport        = httpapi.RepairReport
	RepairProgress      = httpapi.RepairProgress
	Difference          = httpapi.Difference
	Finding             = httpapi.Finding
	Explanation         = httpapi.Explanation
	Step                = httpapi.Step
)

// Status returns the HTTP status for a kind of error.
//
// Deprecated: Use httpapi.Status.
func Status(k cnm.Kind) int { return httpapi.Status(k) }

// ExitCode returns dnet's exit code for a kind of error.
//
// Deprecated: Use httpapi.ExitCode.
func ExitCode(k cnm.Kind) int { return httpapi.ExitCode(k) }

// CNICode returns the CNI error code for a kind of error.
//
// Deprecated: Use httpapi.CNICode.
func CNICode(k cnm.Kind) uint { return httpapi.CNICode(k) }

// KindOfStatus returns the kind of error for an HTTP status.
//
// Deprecated: Use httpapi.KindOfStatus.
func KindOfStatus(status int) cnm.Kind { return httpapi.KindOfStatus(status) }

// ParsePortMapping parses a published port such as "8080:80/tcp".
//
// Deprecated: Use httpapi.ParsePortMapping.
func ParsePortMapping(text string) (PortMapping, error) { return httpapi.ParsePortMapping(text) }
