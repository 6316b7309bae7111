package view

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"unicode"
)

// isUnsafe reports whether a character can control a terminal, start a line, or reorder the text around it.
func isUnsafe(r rune) bool {
	return unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp, unicode.Bidi_Control)
}

// Escape returns text in which each unsafe character is written as in Go, such as \n or \x1b.
func Escape(text string) string {
	var escaped strings.Builder
	for _, r := range text { // an invalid byte becomes U+FFFD
		if isUnsafe(r) {
			escaped.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		} else {
			escaped.WriteRune(r)
		}
	}
	return escaped.String()
}

// Printable is Escape for prose. It turns line breaks, tabs and runs of spaces into one space.
func Printable(text string) string {
	isSpace := func(r rune) bool { return strings.ContainsRune(" \t\r\n", r) }
	return Escape(strings.Join(strings.FieldsFunc(text, isSpace), " "))
}

// EscapeJSON escapes the unsafe characters that an encoder leaves in strings. The value stays the same.
func EscapeJSON(encoded []byte) []byte {
	var escaped bytes.Buffer
	for _, r := range string(encoded) {
		if r != '\n' && isUnsafe(r) {
			fmt.Fprintf(&escaped, `\u%04x`, r)
		} else {
			escaped.WriteRune(r)
		}
	}
	return escaped.Bytes()
}
