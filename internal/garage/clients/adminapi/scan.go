package adminapi

import (
	"bytes"
	"encoding/json"
	"strconv"
	"unicode/utf8"
)

// The functions in this file require valid JSON without surrounding space, and return parts of it without copying.
// encoding/json would validate and copy a nested value again at every level, and the replies of 255 members are 60 MB.

// fields are the decoded keys and the undecoded values of an object, in turn. A map would cost more than all lookups.
type fields []json.RawMessage

// fieldsOf returns the fields of an object, or nil for any other value. It overwrites reused, which may be nil.
func fieldsOf(text []byte, reused fields) fields {
	if !bytes.HasPrefix(text, []byte("{")) {
		return nil
	}

	parts := split(text, reused)
	for i := 0; i < len(parts); i += 2 {
		if key := parts[i]; isPlainString(key) {
			parts[i] = key[1 : len(key)-1]
		} else {
			var name string
			_ = unmarshal(key, &name) // a key is a string
			parts[i] = []byte(name)
		}
	}
	return parts
}

// get returns the last value with the given key.
func (f fields) get(name string) (json.RawMessage, bool) {
	for i := len(f) - 2; i >= 0; i -= 2 {
		if string(f[i]) == name {
			return f[i+1], true
		}
	}
	return nil, false
}

// all yields the keys and values in order. Calling get for every key would take quadratic time.
func (f fields) all(yield func(string, json.RawMessage) bool) {
	for i := 0; i < len(f); i += 2 {
		if !yield(string(f[i]), f[i+1]) {
			return
		}
	}
}

// isPlainString reports whether a value is a string that needs no decoding.
func isPlainString(text []byte) bool {
	return text[0] == '"' && bytes.IndexByte(text, '\\') < 0 && utf8.Valid(text)
}

var isStructural = [256]bool{'"': true, '{': true, '}': true, '[': true, ']': true, ',': true, ':': true}

// split returns the items of a list, or the keys and values of an object in turn. It overwrites reused.
func split(text []byte, reused []json.RawMessage) []json.RawMessage {
	parts := make([]json.RawMessage, 0, 32) // on the stack
	depth := 0
	start := 1
	for i := 0; i < len(text); i++ {
		if !isStructural[text[i]] {
			continue
		}

		switch text[i] {
		case '"':
			i = endOfString(text, i)
			continue
		case '{', '[':
			depth++
			continue
		case '}', ']':
			depth--
			if depth > 0 {
				continue
			}
		default: // a comma or a colon
			if depth > 1 {
				continue
			}
		}
		if part := bytes.TrimSpace(text[start:i]); len(part) > 0 {
			parts = append(parts, part)
		}
		start = i + 1
	}
	if reused == nil {
		reused = []json.RawMessage{}
	}
	return append(reused[:0], parts...)
}

// endOfString returns the index of the quote that closes the string at start.
func endOfString(text []byte, start int) int {
	for i := start + 1; ; i++ {
		i += bytes.IndexByte(text[i:], '"')
		escapes := 0
		for text[i-1-escapes] == '\\' {
			escapes++
		}
		if escapes%2 == 0 {
			return i
		}
	}
}

// unmarshal is json.Unmarshal with shortcuts for the most frequent values.
func unmarshal[T any](text []byte, value *T) error {
	if len(text) > 0 {
		if decoded := shortcut(text, value); decoded {
			return nil
		}
	}
	decoded := new(T) // keeps value off the heap
	err := json.Unmarshal(text, decoded)
	*value = *decoded
	return err
}

// shortcut decodes text into value without encoding/json, and reports whether that was possible.
func shortcut(text []byte, value any) bool {
	switch value := value.(type) {
	case *json.RawMessage:
		*value = text
		return true
	case *[]json.RawMessage:
		if text[0] == '[' {
			*value = split(text, nil)
			return true
		}
	case *string:
		if isPlainString(text) {
			*value = string(text[1 : len(text)-1])
			return true
		}
	case *uint64:
		number, err := strconv.ParseUint(string(text), 10, 64)
		*value = number
		return err == nil
	case *bool:
		*value = text[0] == 't'
		return text[0] == 't' || text[0] == 'f'
	}
	return false
}
