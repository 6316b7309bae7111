package adminapi

import (
	"bytes"
	"encoding/json"
	"strconv"
	"unicode/utf8"
)

// The functions in this file require valid JSON without surrounding space, and return parts of it without copying.
// encoding/json would validate and copy a nested value again at every level, and the replies of 255 members are 60 MB.

// fieldsOf returns the fields of an object, or nil for any other value.
func fieldsOf(text []byte) map[string]json.RawMessage {
	if !bytes.HasPrefix(text, []byte("{")) {
		return nil
	}
	parts := split(text)
	fields := make(map[string]json.RawMessage, len(parts)/2)
	for i := 0; i < len(parts); i += 2 {
		var name string
		_ = unmarshal(parts[i], &name) // a key is a string
		fields[name] = parts[i+1]
	}
	return fields
}

// split returns the items of a list, or the keys and values of an object in turn.
func split(text []byte) []json.RawMessage {
	parts := []json.RawMessage{}
	depth, start := 0, 1
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			i = endOfString(text, i)
			continue
		case '{', '[':
			depth++
			continue
		case '}', ']':
			if depth--; depth > 0 {
				continue
			}
		case ',', ':':
			if depth > 1 {
				continue
			}
		default:
			continue
		}
		if part := bytes.TrimSpace(text[start:i]); len(part) > 0 {
			parts = append(parts, part)
		}
		start = i + 1
	}
	return parts
}

// endOfString returns the index of the quote that closes the string at start.
func endOfString(text []byte, start int) int {
	i := start + 1
	for ; text[i] != '"'; i++ {
		if text[i] == '\\' {
			i++
		}
	}
	return i
}

// unmarshal is json.Unmarshal with shortcuts for the most frequent values.
func unmarshal[T any](text []byte, value *T) error {
	if len(text) > 0 && shortcut(text, value) {
		return nil
	}
	decoded := new(T) // keeps value off the heap
	err := json.Unmarshal(text, decoded)
	*value = *decoded
	return err
}

func shortcut(text []byte, value any) (done bool) {
	switch value := value.(type) {
	case *json.RawMessage:
		*value, done = text, true
	case *[]json.RawMessage:
		if done = text[0] == '['; done {
			*value = split(text)
		}
	case *string:
		if done = text[0] == '"' && bytes.IndexByte(text, '\\') < 0 && utf8.Valid(text); done {
			*value = string(text[1 : len(text)-1])
		}
	case *uint64:
		number, err := strconv.ParseUint(string(text), 10, 64)
		*value, done = number, err == nil
	case *bool:
		*value, done = text[0] == 't', text[0] == 't' || text[0] == 'f'
	}
	return done
}
