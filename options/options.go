package options

import (
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// Generic holds option values by name. A nil Generic can be read.
type Generic map[string]interface{}

// NewGeneric returns an empty Generic.
func NewGeneric() Generic { return make(Generic) }

// GenerateFromModel creates a struct of the model's type and sets its fields from the options with the same,
// case-sensitive names. The model is a struct or a pointer to one; only its type matters, and the result has that type.
// Fields without an option are zero.
//
// It returns NoSuchFieldError for an option without a field, CannotSetFieldError for an unexported field, and
// TypeMismatchError for an unassignable value or a model that is not a struct. If several options are invalid, the
// first by name is reported.
func GenerateFromModel(options Generic, model interface{}) (interface{}, error) {
	modelType := reflect.TypeOf(model)
	pointer := modelType != nil && modelType.Kind() == reflect.Pointer
	if pointer {
		modelType = modelType.Elem()
	}
	if modelType == nil || modelType.Kind() != reflect.Struct {
		return nil, TypeMismatchError{ExpectType: "struct", ActualType: typeName(reflect.TypeOf(model))}
	}
	result := reflect.New(modelType)
	for _, name := range slices.Sorted(maps.Keys(options)) {
		if err := setField(result.Elem(), name, options[name]); err != nil {
			return nil, err
		}
	}
	if pointer {
		return result.Interface(), nil
	}
	return result.Elem().Interface(), nil
}

func setField(target reflect.Value, name string, value any) error {
	owner := typeName(target.Type())
	description, ok := target.Type().FieldByName(name)
	if !ok {
		return NoSuchFieldError{Field: name, Type: owner}
	}
	// FieldByIndexErr fails if the field is promoted from an embedded pointer that is nil.
	field, err := target.FieldByIndexErr(description.Index)
	if err != nil || !field.CanSet() {
		return CannotSetFieldError{Field: name, Type: owner}
	}
	if value == nil && nilable(field.Kind()) {
		return nil
	}
	actual := reflect.TypeOf(value)
	if actual == nil || !actual.AssignableTo(field.Type()) {
		return TypeMismatchError{Field: name, ExpectType: typeName(field.Type()), ActualType: typeName(actual)}
	}
	field.Set(reflect.ValueOf(value))
	return nil
}

func nilable(kind reflect.Kind) bool {
	switch kind {
	case reflect.Pointer, reflect.Interface, reflect.Map, reflect.Slice, reflect.Func, reflect.Chan:
		return true
	default:
		return false
	}
}

func typeName(t reflect.Type) string {
	if t == nil {
		return "nil"
	}
	return t.String()
}

// NoSuchFieldError is returned by GenerateFromModel for an option whose name matches no field of the model struct.
type NoSuchFieldError struct {
	Field string
	Type  string
}

// Error implements error.
func (e NoSuchFieldError) Error() string {
	return fmt.Sprintf("option %q: no field of this name in type %q", e.Field, e.Type)
}

// Unwrap makes errors.Is(err, cnm.Invalid) true.
func (e NoSuchFieldError) Unwrap() error { return cnm.Invalid }

// CannotSetFieldError is returned for an option whose field is unexported or otherwise cannot be set.
type CannotSetFieldError struct {
	Field string
	Type  string
}

// Error implements error.
func (e CannotSetFieldError) Error() string {
	return fmt.Sprintf("option %q: cannot set field of type %q from outside", e.Field, e.Type)
}

// Unwrap makes errors.Is(err, cnm.Invalid) true.
func (e CannotSetFieldError) Unwrap() error { return cnm.Invalid }

// TypeMismatchError is the error for a value that cannot be assigned to its struct field. It is also returned, with an
// empty Field, if the model passed to GenerateFromModel is not a struct.
type TypeMismatchError struct {
	Field      string
	ExpectType string
	ActualType string
}

// Error implements error.
func (e TypeMismatchError) Error() string {
	if e.Field == "" {
		return fmt.Sprintf("option model: type mismatch: is %q, must be a %s or a pointer to one", e.ActualType, e.ExpectType)
	}
	return fmt.Sprintf("option %q: type mismatch: is %q, must be %q", e.Field, e.ActualType, e.ExpectType)
}

// Unwrap makes errors.Is(err, cnm.Invalid) true.
func (e TypeMismatchError) Unwrap() error { return cnm.Invalid }
