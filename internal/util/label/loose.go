package label

import (
	"encoding"
	"fmt"
	"maps"
	"net"
	"reflect"

	"github.com/docker/libnetwork/internal/cnm"
)

// This file reads options as legacy callers and Docker pass them: maps with values of any type.

// generic is the key under which an option map nests the driver's own options.
const generic = "com.docker.network.generic"

// Flatten merges an option map with the driver options nested in it. The argument may be any map with string keys, or
// nil.
func Flatten(given any) (map[string]any, error) {
	all, err := anyMap(given)
	if err != nil {
		return nil, err
	}
	own, err := anyMap(all[generic])
	if err != nil {
		return nil, fmt.Errorf("option %q: %w", generic, err)
	}
	delete(all, generic)
	for key, value := range own {
		if old, twice := all[key]; twice && fmt.Sprint(old) != fmt.Sprint(value) {
			return nil, cnm.E("", cnm.Invalid, fmt.Errorf("option %q: given as %v and as %v", key, old, value))
		}
	}
	maps.Copy(all, own)
	return all, nil
}

// Texts merges an option map with the driver options nested in it, as [Flatten] does, and converts each value to a
// string.
func Texts(given any) (map[string]string, error) {
	all, err := Flatten(given)
	if err != nil {
		return nil, err
	}
	out := make(map[string]string, len(all))
	for key, value := range all {
		if out[key], err = Text(value); err != nil {
			return nil, fmt.Errorf("option %q: %w", key, err)
		}
	}
	return out, nil
}

func anyMap(value any) (map[string]any, error) {
	out := make(map[string]any)
	v := reflect.ValueOf(value)
	if !v.IsValid() {
		return out, nil
	}
	if v.Kind() != reflect.Map || v.Type().Key().Kind() != reflect.String {
		return nil, cnm.E("", cnm.Invalid, fmt.Errorf("value of type %T: want a map with string keys", value))
	}
	for it := v.MapRange(); it.Next(); {
		out[it.Key().String()] = it.Value().Interface()
	}
	return out, nil
}

// Text formats an option value as a string. It returns an Invalid error unless the value is a string, integer, boolean,
// address or encoding.TextMarshaler.
func Text(value any) (string, error) {
	switch v := value.(type) {
	case net.IP, net.HardwareAddr:
		return fmt.Sprint(v), nil
	case *net.IPNet:
		if v == nil {
			return "", nil
		}
		return v.String(), nil
	case encoding.TextMarshaler:
		text, err := v.MarshalText()
		return string(text), err
	}
	switch v := reflect.ValueOf(value); v.Kind() {
	case reflect.Bool, reflect.String, reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64,
		reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return fmt.Sprint(value), nil
	}
	return "", cnm.E("", cnm.Invalid, fmt.Errorf("value of type %T: want a string, a number, true or false, or an address", value))
}
