package httpserver

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"mime"
	"net/http"
	"reflect"
	"slices"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// decodeBody decodes a request body, which must be a single JSON value. Unknown fields are an error in a "dnet apply"
// request, and are ignored in all other requests.
func decodeBody(w http.ResponseWriter, req *http.Request, into any, optional bool) error {
	if content := req.Header.Get("Content-Type"); content != "" {
		if kind, _, err := mime.ParseMediaType(content); err != nil || kind != "application/json" {
			return status(http.StatusUnsupportedMediaType, cnm.Invalid, "body: type %q: want application/json", content)
		}
	}
	if p, ok := w.(*deadlineWriter); ok {
		w = p.ResponseWriter // unwrap the writer, so that MaxBytesReader can close the connection
	}
	text, err := io.ReadAll(http.MaxBytesReader(w, req.Body, maxBody))
	if err != nil {
		var tooLarge *http.MaxBytesError
		if errors.As(err, &tooLarge) {
			return status(http.StatusRequestEntityTooLarge, cnm.Invalid, "body: is larger than %d bytes", maxBody)
		}
		return invalid("body: %v", err)
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	if _, whole := into.(*httpapi.Apply); whole {
		decoder.DisallowUnknownFields() // if an unknown field were ignored, the objects declared under it would be deleted
	}
	switch err := decoder.Decode(into); {
	case errors.Is(err, io.EOF) && optional:
		return nil
	case errors.Is(err, io.EOF):
		return invalid("body: is empty; want a JSON object")
	case err != nil:
		return decodeError(text, into, err)
	}
	if _, err := decoder.Token(); !errors.Is(err, io.EOF) {
		return invalid("body: unexpected data after the JSON value")
	}
	return nil
}

// decodeError returns a JSON decoding error that names the offending field. Errors from text unmarshalers, such as the
// one for addresses, do not include the field's name. decodeError therefore decodes each field separately, and names
// the first that fails.
func decodeError(text []byte, into any, err error) error {
	var wrongType *json.UnmarshalTypeError
	var fields map[string]json.RawMessage
	if errors.As(err, &wrongType) {
		err = fmt.Errorf("a %s does not fit; want %s", wrongType.Value, expected(wrongType.Type))
	}
	if json.Unmarshal(text, &fields) == nil {
		for _, name := range slices.Sorted(maps.Keys(fields)) {
			one, encodeErr := json.Marshal(map[string]json.RawMessage{name: fields[name]})
			if encodeErr == nil && json.Unmarshal(one, reflect.New(reflect.TypeOf(into).Elem()).Interface()) != nil {
				return invalid("body: field %q: %w", name, err)
			}
		}
	}
	return invalid("body: %w", err)
}

// expected describes the JSON value that a Go type needs, for error messages.
func expected(t reflect.Type) string {
	switch t.Kind() {
	case reflect.Pointer:
		return expected(t.Elem())
	case reflect.Bool:
		return "true or false"
	case reflect.Slice:
		return "an array"
	case reflect.Map:
		return "an object"
	case reflect.Uint8, reflect.Uint16:
		return fmt.Sprintf("a whole number from 0 to %d", 1<<t.Bits()-1)
	case reflect.Int:
		return "a whole number"
	case reflect.Struct:
		if reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]()) || reflect.PointerTo(t).Implements(textType()) {
			return "a string"
		}
		return "an object"
	}
	return "a string"
}
