package runtimes

import (
	"encoding/json"
	"fmt"
	"testing"
)

func TestAttachmentWithoutGateway(t *testing.T) {
	for _, none := range []string{`""`, `"<nil>"`, "null"} {
		var a attachment
		err := json.Unmarshal([]byte(`{"Gateway": `+none+`, "IPAddress": "10.0.0.2"}`), &a)
		if got := fmt.Sprint(valid(a.Gateway, a.IPAddress)); err != nil || got != "[10.0.0.2]" {
			t.Errorf("with the gateway %s: %s, %v", none, got, err)
		}
	}
}
