// Package natsconf writes text in the syntax of nats-server's configuration.
//
// That syntax includes JSON, except for the escapes. A value can have \t, \n, \r, \", \\ and \xNN, which stands for one
// byte. A key can have none.
package natsconf

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"unicode/utf8"
)

// escapes matches each escape of JSON and of nats-server. It consumes \\ as a whole, so that what follows is text.
var escapes = regexp.MustCompile(`\\(u[[:xdigit:]]{4}|x[[:xdigit:]]{2}|.)`)

// Quote returns a value that nats-server reads as exactly the bytes of text.
func Quote(text string) string {
	quoted := []byte{'"'}
	for _, b := range []byte(text) {
		if b < ' ' || b > '~' || b == '"' || b == '\\' {
			quoted = appendEscaped(quoted, b)
		} else {
			quoted = append(quoted, b)
		}
	}
	return string(append(quoted, '"'))
}

func appendEscaped(to []byte, b byte) []byte { return fmt.Appendf(to, `\x%02x`, b) }

// IsKey reports whether text can be written as a key, which is the case if it needs no escape.
func IsKey(text string) bool { return strconv.Quote(text) == `"`+text+`"` }

// Encode returns a value as indented JSON, with the escapes of nats-server. Every key must satisfy IsKey. The result
// differs from JSON only if a string has a control character. It panics if the value has no JSON encoding.
func Encode(value any) []byte {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	if err := encoder.Encode(value); err != nil {
		panic(fmt.Sprintf("encode nats.conf: %v", err))
	}

	return escapes.ReplaceAllFunc(out.Bytes(), func(escape []byte) []byte {
		if !bytes.ContainsAny(escape[1:2], "bfu") {
			return escape
		}

		char, _, _, _ := strconv.UnquoteChar(string(escape), '"') // Go has these escapes too
		if char >= utf8.RuneSelf {
			return utf8.AppendRune(nil, char)
		}
		return appendEscaped(nil, byte(char))
	})
}

// JSON converts a result of Encode to JSON.
func JSON[Text string | []byte](config Text) []byte {
	return escapes.ReplaceAllFunc([]byte(config), func(escape []byte) []byte {
		if digits, isByte := bytes.CutPrefix(escape, []byte(`\x`)); isByte {
			return append([]byte(`\u00`), digits...)
		}
		return escape
	})
}
