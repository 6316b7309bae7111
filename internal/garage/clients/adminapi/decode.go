package adminapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// An object is a JSON value being decoded. Decoding continues after an error and keeps only the first, so decoders need
// no error handling. Any error rejects the entire response. Field names are case-sensitive.
type object struct {
	fields fields
	// raw is the undecoded value, which may also be a list or null.
	raw json.RawMessage
	// node is the responding node of a per-node call.
	node NodeID
	err  *error
	// shared is nil outside WithSharedEntries.
	shared *sharedEntries
}

// decode reads one JSON value.
func decode(text []byte, read func(*object)) error { return decodeValue(text, "", read) }

func decodeValue(text []byte, node NodeID, read func(*object)) error {
	if !json.Valid(text) {
		return fmt.Errorf("the reply is not JSON: %w", json.Unmarshal(text, new(json.RawMessage)))
	}
	var firstErr error
	text = bytes.TrimSpace(text)
	read(&object{fields: fieldsOf(text, nil), raw: text, node: node, err: &firstErr})
	return firstErr
}

// errorf records an error unless one is already recorded.
func (o *object) errorf(format string, args ...any) {
	if *o.err == nil {
		*o.err = fmt.Errorf(format, args...)
	}
}

// inner returns a nested object that shares o's error.
func (o *object) inner(text json.RawMessage, label string) *object {
	i := &object{fields: fieldsOf(text, nil), raw: text, node: o.node, err: o.err, shared: o.shared}
	if i.fields == nil {
		o.errorf("%s is not an object", label)
	}
	return i
}

func null(text json.RawMessage) bool { return string(bytes.TrimSpace(text)) == "null" }

// as decodes a value that must not be null.
func as[T any](o *object, text json.RawMessage, label string) T {
	var value T
	err := unmarshal(text, &value)
	if null(text) {
		err = errors.New("unexpected null")
	}
	if err != nil {
		o.errorf("%s: %v", label, err)
		var none T
		return none
	}
	return value
}

// required decodes a field that must be present and not null.
func required[T any](o *object, field string) T {
	text, present := o.fields.get(field)
	if !present {
		o.errorf("the reply lacks %s", field)
		var none T
		return none
	}
	return as[T](o, text, field)
}

// orNull decodes a field that must be present, and returns nil if it is null.
func orNull[T any](o *object, field string) *T {
	text, present := o.fields.get(field)
	if !present {
		o.errorf("the reply lacks %s", field)
	}
	if !present || null(text) {
		return nil
	}
	return new(as[T](o, text, field))
}

// maybe decodes an optional field. A missing or null field is unknown.
func maybe[T any](o *object, field string) fact.Fact[T] {
	text, present := o.fields.get(field)
	if !present {
		return fact.Unknown[T]("this Garage version does not report " + field)
	}
	if null(text) {
		return fact.Unknown[T]("the node has no value for " + field)
	}
	return fact.Known(as[T](o, text, field))
}

// nested decodes a required object field.
func nested[T any](o *object, field string, read func(*object) T) T {
	return read(o.inner(required[json.RawMessage](o, field), field))
}

// nestedOrNull is like nested, but returns nil if the field is null.
func nestedOrNull[T any](o *object, field string, read func(*object) T) *T {
	text := orNull[json.RawMessage](o, field)
	if text == nil {
		return nil
	}
	return new(read(o.inner(*text, field)))
}

// maybeNested decodes an optional object field.
func maybeNested[T any](o *object, field string, read func(*object) T) fact.Fact[T] {
	text, known := maybe[json.RawMessage](o, field).Get()
	if !known {
		return fact.Unknown[T](maybe[json.RawMessage](o, field).Why())
	}
	return fact.Known(read(o.inner(text, field)))
}

// listOf reads a field that is a list of objects.
func listOf[T any](o *object, field string, read func(*object) T) []T {
	return list(o, required[json.RawMessage](o, field), field, read)
}

// maxReserved limits the items for which list allocates memory before it has seen that they are valid.
const maxReserved = 1024

// list reads a list of objects, up to the first error. read must not keep its argument.
func list[T any](o *object, text json.RawMessage, label string, read func(*object) T) []T {
	items := as[[]json.RawMessage](o, text, label)
	values := make([]T, 0, min(len(items), maxReserved))
	item := &object{node: o.node, err: o.err, shared: o.shared}
	for i, text := range items {
		item.raw = text
		item.fields = fieldsOf(text, item.fields)
		if item.fields == nil {
			o.errorf("%s[%d] is not an object", label, i)
		}
		values = append(values, read(item))
		if *o.err != nil {
			break
		}
	}
	return values
}

// stringList decodes a required list of strings.
func stringList(o *object, field string) []string {
	values := []string{}
	for _, item := range required[[]*string](o, field) {
		if item == nil {
			o.errorf("%s contains null", field)
			continue
		}
		values = append(values, *item)
	}
	return values
}

// readEach returns a reader of a reply that is a list.
func readEach[T any](read func(*object) T) func(*object) []T {
	return func(o *object) []T { return list(o, o.raw, "the reply", read) }
}
