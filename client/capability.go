package client

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// requireField returns an Unsupported error unless the daemon's OpenAPI description has the given field in the given
// schema. Call it before sending a field that an earlier release lacks, because a daemon ignores unknown fields.
func (c *Client) requireField(ctx context.Context, schema, field string) error {
	described, err := ask[struct {
		Components struct {
			Schemas map[string]struct {
				Properties map[string]json.RawMessage `json:"properties"`
			} `json:"schemas"`
		} `json:"components"`
	}](ctx, c, get("openapi.json"))
	if err != nil {
		return err
	}
	if _, known := described.Components.Schemas[schema].Properties[field]; !known {
		return &httpapi.Error{Kind: cnm.Unsupported, Message: fmt.Sprintf("the daemon is of an earlier release, which has no setting %q; upgrade or restart it", field)}
	}
	return nil
}
