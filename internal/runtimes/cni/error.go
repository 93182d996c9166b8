package cni

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/containernetworking/cni/pkg/types"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// fail returns a CNI error with the given code. The codes are listed in the section "Error" of the CNI specification.
func fail(code uint, format string, arguments ...any) *types.Error {
	return types.NewError(code, fmt.Sprintf(format, arguments...), "")
}

// unsupported returns the CNI error for an unsupported configuration field. The message names the key and value, as the
// CNI specification requires for this error code.
func unsupported(key string, value any, why string) *types.Error {
	text, err := json.Marshal(value)
	if err != nil {
		text = fmt.Append(nil, value)
	}
	const most = 200 // maximum bytes of a value to show
	if len(text) > most {
		text = append(text[:most:most], "..."...)
	}
	return fail(types.ErrUnsupportedField, "key %q with value %s: %s", key, text, why)
}

// invalid returns an error with the code for an invalid network configuration.
func invalid(format string, arguments ...any) *types.Error {
	return fail(types.ErrInvalidNetworkConfig, format, arguments...)
}

// coded converts an error of the library or the daemon to a CNI error, with the code for its kind.
func coded(err error) *types.Error {
	var known *types.Error
	if errors.As(err, &known) {
		return known
	}
	out := types.NewError(httpapi.CNICode(cnm.KindOf(err)), err.Error(), "")
	if errors.Is(err, context.DeadlineExceeded) {
		out.Code = types.ErrTryAgainLater
	}
	var reported *httpapi.Error
	if errors.As(err, &reported) {
		out.Details = reported.Detail
	}
	return out
}

// report is an error as printed on standard output. The specification requires cniVersion, which the CNI library's type
// lacks.
type report struct {
	CNIVersion string `json:"cniVersion"`
	*types.Error
}

// printError writes err in the JSON error format of the CNI specification.
func printError(to io.Writer, version string, err error) {
	text, marshalErr := json.MarshalIndent(report{version, coded(err)}, "", "    ")
	if marshalErr != nil {
		text = fmt.Appendf(nil, `{"code":%d,"msg":"the error cannot be written"}`, types.ErrInternal)
	}
	// If the write fails, the exit status still signals the error.
	_, _ = to.Write(append(text, '\n'))
}
