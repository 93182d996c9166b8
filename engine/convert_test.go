package engine

import (
	"net/netip"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	impl "github.com/docker/libnetwork/internal/engine"
)

// fill sets every exported field, and one element of each slice and map, to a value that depends on the number.
func fill(v reflect.Value, number int) {
	switch v.Interface().(type) {
	case netip.Addr:
		v.Set(reflect.ValueOf(netip.AddrFrom4([4]byte{10, 0, 0, byte(number)})))
		return
	case netip.Prefix:
		v.Set(reflect.ValueOf(netip.PrefixFrom(netip.IPv4Unspecified(), number)))
		return
	case time.Time:
		v.Set(reflect.ValueOf(time.Unix(int64(number), 0)))
		return
	}

	switch v.Kind() {
	case reflect.String:
		v.SetString(string(rune('a' + number)))
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Pointer:
		if v.IsNil() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		fill(v.Elem(), number)
	case reflect.Slice, reflect.Array:
		if v.Len() == 0 {
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		}
		fill(v.Index(0), number)
	case reflect.Map:
		if v.IsNil() {
			v.Set(reflect.MakeMap(v.Type()))
		}
		key, element := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		fill(key, number)
		fill(element, number)
		v.SetMapIndex(key, element)
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				fill(value, number)
			}
		}
	default:
		if v.CanInt() {
			v.SetInt(int64(number))
		} else if v.CanUint() {
			v.SetUint(uint64(number))
		}
	}
}

func filled[T any]() *T {
	value := new(T)
	fill(reflect.ValueOf(value), 1)
	return value
}

// checkConversion checks that export sets every field, and shares nothing with the record. It also checks that a draft's
// fields survive the way to a record and back, except for those that the engine allocates.
func checkConversion[Draft, Record any](t *testing.T, export func(*Record) *Draft, importDraft func(*Draft, *Record), allocated ...string) {
	t.Helper()

	record := filled[Record]()
	draft := export(record)
	if want := filled[Draft](); !reflect.DeepEqual(draft, want) {
		t.Errorf("exported %+v, want %+v", draft, want)
	}

	var imported Record
	importDraft(draft, &imported)
	fill(reflect.ValueOf(draft), 2)
	if !reflect.DeepEqual(record, filled[Record]()) {
		t.Errorf("editing a %T has changed the record", draft)
	}

	want := reflect.ValueOf(filled[Draft]()).Elem()
	for field, got := range reflect.ValueOf(export(&imported)).Elem().Fields() {
		if !slices.Contains(allocated, field.Name) && !reflect.DeepEqual(got.Interface(), want.FieldByIndex(field.Index).Interface()) {
			t.Errorf("%T.%s comes back as %+v", draft, field.Name, got)
		}
	}
}

func TestConversions(t *testing.T) {
	checkConversion(t, exportNetwork, importNetwork, "Created", "Subnets4", "Subnets6")
	checkConversion(t, exportEndpoint, importEndpoint, "SandboxID", "Gateway4", "Gateway6", "Interface", "Published")
	checkConversion(t, exportSandbox, importSandbox)
}

func TestEverySettingReachesTheEngine(t *testing.T) {
	converted := reflect.ValueOf(filled[Config]().convert())

	for field := range reflect.TypeFor[Config]().Fields() {
		if field.Type.Kind() != reflect.Interface && converted.FieldByName(field.Name).IsZero() {
			t.Errorf("Config.%s is ignored", field.Name)
		}
	}
}

func TestConstantsMatchTheImplementation(t *testing.T) {
	kinds := []ErrorKind{Invalid, NotFound, Exists, Forbidden, Exhausted, Unavailable, Timeout, Conflict, Unsupported, Internal}
	if !slices.Equal(kinds, cnm.Kinds()) {
		t.Errorf("the error kinds are %q, want %q", kinds, cnm.Kinds())
	}

	for _, pair := range [][2]string{
		{string(Awaited), string(cnm.Awaited)}, {string(Given), string(cnm.Given)},
		{string(HostNamespace), string(cnm.HostNamespace)}, {string(NoNamespace), string(cnm.NoNamespace)},
		{string(NetworkEvent), string(impl.NetworkEvent)}, {string(EndpointEvent), string(impl.EndpointEvent)},
		{string(SandboxEvent), string(impl.SandboxEvent)}, {string(ControllerEvent), string(impl.ControllerEvent)},
		{string(EventCreate), string(impl.EventCreate)}, {string(EventDelete), string(impl.EventDelete)},
		{string(EventJoin), string(impl.EventJoin)}, {string(EventLeave), string(impl.EventLeave)},
		{string(EventRename), string(impl.EventRename)}, {string(EventRefresh), string(impl.EventRefresh)},
		{string(EventReady), string(impl.EventReady)}, {string(EventRepair), string(impl.EventRepair)},
		{string(EventMissed), string(impl.EventMissed)},
	} {
		if pair[0] != pair[1] {
			t.Errorf("%q is %q in the implementation", pair[0], pair[1])
		}
	}
}
