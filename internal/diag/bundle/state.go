package bundle

import (
	"encoding/json"
	"strings"

	"github.com/docker/libnetwork/internal/engine"
)

// State returns an engine's records and statistics, to be encoded as JSON.
func State(e *engine.Engine) any {
	return struct {
		Records    engine.Records    `json:"records"`
		Statistics engine.Statistics `json:"statistics"`
	}{e.Records(), e.Statistics()}
}

// concealSettings converts settings to generic JSON values, and hides each setting whose name suggests a secret.
func concealSettings(settings any) (out any, err error) {
	text, err := json.Marshal(settings)
	if err == nil {
		err = json.Unmarshal(text, &out)
	}
	return concealAny("", out), err
}

// hidden is the text that replaces secret values.
const hidden = "(hidden)"

// secret reports whether an option's name suggests that its value is a secret.
func secret(name string) bool {
	name = strings.ToLower(name)
	for _, word := range []string{"password", "passwd", "secret", "token", "key", "credential", "auth"} {
		if strings.Contains(name, word) {
			return true
		}
	}
	return false
}

func concealed(name, value string) string {
	if secret(name) {
		return hidden
	}
	if label, _, found := strings.Cut(value, "="); found && secret(label) {
		return label + "=" + hidden
	}
	return withoutUser(value)
}

func concealAny(name string, value any) any {
	switch value := value.(type) {
	case string:
		return concealed(name, value)
	case nil:
		return nil
	case []any:
		out := make([]any, len(value))
		for i, inner := range value {
			out[i] = concealAny(name, inner)
		}
		return out
	case bool, int, int64, uint64, float64:
		if !secret(name) {
			return value
		}
	case map[string]string:
		return concealMap(value)
	case map[string]any:
		out := make(map[string]any, len(value))
		for key, inner := range value {
			out[key] = concealAny(key, inner)
		}
		return out
	}
	return hidden
}

func concealMap(values map[string]string) map[string]string {
	if values == nil {
		return nil
	}
	out := make(map[string]string, len(values))
	for key, value := range values {
		out[key] = concealed(key, value)
	}
	return out
}

// withoutUser hides the user name and password in a URL or URL-like text. Text without an @ is returned unchanged.
func withoutUser(text string) string {
	end := strings.LastIndexByte(text, '@')
	if end < 0 {
		return text
	}
	// Do not use url.Parse: passwords often make a URL malformed.
	scheme, _, found := strings.Cut(text, "://")
	if !found || len(scheme) > end {
		return hidden
	}
	return scheme + "://hidden" + text[end:]
}

// withoutSecrets returns a copy of the records in which options and labels whose names suggest a secret are hidden.
func withoutSecrets(r engine.Records) engine.Records {
	var out engine.Records
	for _, n := range r.Networks {
		safe := *n
		safe.Options, safe.Labels, safe.IPAM.Options = concealMap(n.Options), concealMap(n.Labels), concealMap(n.IPAM.Options)
		out.Networks = append(out.Networks, &safe)
	}
	for _, ep := range r.Endpoints {
		safe := *ep
		safe.Options, safe.Labels, safe.IPAMOptions = concealMap(ep.Options), concealMap(ep.Labels), concealMap(ep.IPAMOptions)
		out.Endpoints = append(out.Endpoints, &safe)
	}
	for _, sb := range r.Sandboxes {
		safe := *sb
		safe.Labels = nil
		safe.Runtime.Labels, safe.Runtime.Listing = concealMap(sb.Runtime.Labels), nil
		for key, value := range sb.Labels {
			if safe.Labels == nil {
				safe.Labels = make(map[string]any)
			}
			safe.Labels[key] = concealAny(key, value)
		}
		out.Sandboxes = append(out.Sandboxes, &safe)
	}
	return out
}
