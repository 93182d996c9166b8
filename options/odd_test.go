package options_test

import (
	"errors"
	"fmt"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/options"
)

// every has a field of each sort.
type every struct {
	Bool     bool
	Int      int
	Uint16   uint16
	Float    float64
	String   string
	Bytes    []byte
	IP       net.IP
	Strings  []string
	Map      map[string]string
	Any      interface{}
	Error    error
	Pointer  *int
	Subnet   *net.IPNet
	Func     func()
	Chan     chan int
	Duration time.Duration
	Struct   struct{ A int }
	Array    [2]int
}

type text string

// TestOddValues gives each value to each field. A field takes what Go would let be assigned to it, and nothing is converted.
func TestOddValues(t *testing.T) {
	number, channel := 1, make(chan int)
	values := []struct {
		value  interface{}
		fields string // that take it; Any takes all
	}{
		{nil, "Bytes IP Strings Map Error Pointer Subnet Func Chan"},
		{true, "Bool"}, {false, "Bool"}, {"true", "String"}, {"", "String"}, {"1", "String"}, {text("x"), ""},
		{1, "Int"}, {-1, "Int"}, {int64(1), ""}, {uint16(1), "Uint16"}, {uint(1), ""}, {1.0, "Float"}, {float32(1), ""}, {time.Second, "Duration"}, {'x', ""},
		{[]byte("x"), "Bytes IP"}, {[]byte(nil), "Bytes IP"}, {net.IP{1, 2, 3, 4}, "Bytes IP"}, {net.IPMask{255}, "Bytes"}, {[]string{"a"}, "Strings"}, {[]interface{}{"a"}, ""},
		{map[string]string{"a": "b"}, "Map"}, {map[string]interface{}{"a": "b"}, ""}, {options.Generic{}, ""},
		{errors.New("x"), "Error"}, {&number, "Pointer"}, {(*int)(nil), "Pointer"}, {&net.IPNet{}, "Subnet"}, {net.IPNet{}, ""},
		{func() {}, "Func"}, {func(int) {}, ""}, {channel, "Chan"}, {(<-chan int)(channel), ""},
		{struct{ A int }{1}, "Struct"}, {struct{ B int }{1}, ""}, {[2]int{1, 2}, "Array"}, {[3]int{}, ""}, {every{}, ""},
	}
	fields := reflect.VisibleFields(reflect.TypeFor[every]())
	if total := len(values) * len(fields); total < 100 {
		t.Fatalf("there are only %d cases", total)
	}
	for _, test := range values {
		takers := append(strings.Fields(test.fields), "Any")
		for _, field := range fields {
			what := fmt.Sprintf("%T for %s", test.value, field.Name)
			got, err := options.GenerateFromModel(options.Generic{field.Name: test.value}, every{})
			if !slices.Contains(takers, field.Name) {
				if !errors.As(err, new(options.TypeMismatchError)) || !strings.Contains(err.Error(), "type mismatch") || got != nil {
					t.Errorf("%s: got %v, %v, want a mismatch", what, got, err)
				}
				continue
			}
			if err != nil {
				t.Errorf("%s: %v", what, err)
				continue
			}
			set := reflect.ValueOf(got).FieldByIndex(field.Index)
			if (test.value == nil && !set.IsZero()) || (test.value != nil && set.IsZero() != reflect.ValueOf(test.value).IsZero() && field.Name != "Any") {
				t.Errorf("%s: the field holds %v", what, set)
			}
		}
	}
}

// TestWordsOfErrors has the words that programs look for in the texts.
func TestWordsOfErrors(t *testing.T) {
	for words, name := range map[string]string{"no field": "Missing", "cannot set field": "hidden", "type mismatch": "Int"} {
		_, err := options.GenerateFromModel(options.Generic{name: "x"}, struct {
			Int    int
			hidden string //nolint:unused // only reflection sees it
		}{})
		if err == nil || !strings.Contains(err.Error(), words) || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v lacks %q", name, err, words)
		}
	}
}

// FuzzNames has options of any names, which must be fields of the model or be refused.
func FuzzNames(f *testing.F) {
	for _, seed := range []string{"Int", "int", "INT", "", " Int", "Int ", "Int.A", "Struct.A", "\x00", "Ínt", "*", "_", "String\n", "error", "Error"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, name string) {
		_, known := reflect.TypeFor[every]().FieldByName(name)
		_, err := options.GenerateFromModel(options.Generic{name: nil}, &every{})
		if missing := errors.As(err, new(options.NoSuchFieldError)); missing == known {
			t.Errorf("%q: known %t, error %v", name, known, err)
		}
	})
}
