package config

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
)

// enums maps the values of all enum types to their spelling in the JetStream API.
var enums = map[string]string{
	"File": "file", "Memory": "memory", "Limits": "limits", "Interest": "interest", "WorkQueue": "workqueue",
	"Old": "old", "New": "new", "None": "none", "S2": "s2", "Default": "default", "Async": "async",
	"All": "all", "Last": "last", "ByStartSequence": "by_start_sequence", "ByStartTime": "by_start_time",
	"LastPerSubject": "last_per_subject", "Explicit": "explicit", "FlowControl": "flow_control",
	"Instant": "instant", "Original": "original",
	"Overflow": "overflow", "PinnedClient": "pinned_client", "Prioritized": "prioritized",
}

// fieldsByType caches the results of taggedFields, which every reconcile needs several times.
var fieldsByType sync.Map

// taggedFields returns the fields of a struct type that have a nats tag, including embedded ones. The caller must not
// modify them.
func taggedFields(t reflect.Type) []reflect.StructField {
	if cached, found := fieldsByType.Load(t); found {
		return cached.([]reflect.StructField)
	}

	isUntagged := func(f reflect.StructField) bool { return f.Tag.Get("nats") == "" }
	fields := slices.DeleteFunc(reflect.VisibleFields(t), isUntagged)
	fieldsByType.Store(t, fields)
	return fields
}

func specName(field reflect.StructField) string {
	name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
	return name
}

func number(n int64) json.Number { return json.Number(strconv.FormatInt(n, 10)) }

// encodeStruct returns the fields that are set, by their names in the JetStream API.
func encodeStruct(from reflect.Value) (object, error) {
	out := object{}
	for _, field := range taggedFields(from.Type()) {
		value := from.FieldByIndex(field.Index)
		if value.IsZero() {
			continue
		}

		encoded, err := encode(reflect.Indirect(value))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", specName(field), err)
		}
		out[field.Tag.Get("nats")] = encoded
	}
	return out, nil
}

func encode(from reflect.Value) (any, error) {
	switch value := from.Interface().(type) {
	case bool, string:
		return value, nil
	case int32, int64:
		return number(from.Int()), nil
	case v1beta1.Timestamp:
		at, err := time.Parse(time.RFC3339, string(value))
		return at.UTC().Format(time.RFC3339Nano), err
	case v1beta1.Duration:
		duration, err := time.ParseDuration(string(value))
		return number(int64(duration)), err
	case resource.Quantity:
		return encodeSize(value)
	case map[string]string:
		out := object{}
		for key, text := range value {
			out[key] = text
		}
		return out, nil
	}

	switch from.Kind() {
	case reflect.Struct:
		return encodeStruct(from)
	case reflect.Slice:
		return encodeSlice(from)
	default:
		return enums[from.String()], nil
	}
}

// minRoundedSize is the smallest size, in bytes, whose fraction is rounded up instead of rejected.
const minRoundedSize = 1024

// encodeSize rejects overflows and the suffix m. Rounding 500m to one byte would delete every message of a stream.
func encodeSize(size resource.Quantity) (any, error) {
	bytes := size.Value()
	overflows := size.CmpInt64(bytes) > 0
	fractional := size.CmpInt64(bytes) < 0 && size.CmpInt64(minRoundedSize) < 0
	if bytes < -1 || overflows || fractional {
		return nil, errors.New("must be -1 or a number of bytes, such as 500Mi")
	}
	return number(bytes), nil
}

func encodeSlice(from reflect.Value) (out []any, err error) {
	out = make([]any, from.Len())
	for i := range out {
		out[i], err = encode(from.Index(i))
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// decodeStruct sets the unset fields of a struct. It skips empty strings and objects.
func decodeStruct(from object, to reflect.Value) {
	for _, field := range taggedFields(to.Type()) {
		value := from[field.Tag.Get("nats")]
		target := to.FieldByIndex(field.Index)
		if value == nil || value == "" || reflect.DeepEqual(value, object{}) || !target.IsZero() {
			continue
		}
		if target.Kind() == reflect.Pointer {
			target.Set(reflect.New(target.Type().Elem()))
		}
		decode(value, reflect.Indirect(target))
	}
}

// decode is the inverse of encode. An unknown enum value leaves the target unset.
func decode(from any, to reflect.Value) {
	digits, _ := from.(json.Number)
	integer, _ := digits.Int64()
	switch target := to.Addr().Interface().(type) {
	case *bool:
		*target, _ = from.(bool)
	case *string, *v1beta1.Timestamp:
		to.SetString(fmt.Sprint(from))
	case *int32:
		// Truncation could turn a large limit into a small, valid one. The schema rejects a clamped value.
		*target = int32(max(min(integer, math.MaxInt32), math.MinInt32))
	case *int64:
		*target = integer
	case *v1beta1.Duration:
		to.SetString(time.Duration(integer).String())
	case *resource.Quantity:
		*target = *resource.NewQuantity(integer, resource.BinarySI)
	default:
		decodeByKind(from, to)
	}
}

// decodeByKind decodes a struct, a map, a list or an enum.
func decodeByKind(from any, to reflect.Value) {
	fields, _ := from.(object)
	switch to.Kind() {
	case reflect.Struct:
		decodeStruct(fields, to)
	case reflect.Map:
		texts := map[string]string{}
		for key, value := range fields {
			texts[key] = fmt.Sprint(value)
		}
		to.Set(reflect.ValueOf(texts))
	case reflect.Slice:
		items, _ := from.([]any)
		to.Set(reflect.MakeSlice(to.Type(), len(items), len(items)))
		for i, item := range items {
			decode(item, to.Index(i))
		}
	default:
		for name, spelling := range enums {
			if from == spelling {
				to.SetString(name)
			}
		}
	}
}
