package view

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"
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
		if needsEscape(r) {
			fmt.Fprintf(&escaped, `\u%04x`, r)
		} else {
			escaped.WriteRune(r)
		}
	}
	return escaped.Bytes()
}

// EscapeYAML is EscapeJSON for one YAML document. It puts each string with an unsafe character into double quotes.
func EscapeYAML(encoded []byte) ([]byte, error) {
	if !bytes.ContainsFunc(encoded, needsEscape) {
		return encoded, nil
	}

	var document yaml.Node
	if err := yaml.Unmarshal(encoded, &document); err != nil {
		return nil, err
	}
	quoteUnsafe(&document)

	var quoted bytes.Buffer
	encoder := yaml.NewEncoder(&quoted)
	encoder.SetIndent(2)
	encoder.CompactSeqIndent()
	err := encoder.Encode(&document)
	return EscapeJSON(quoted.Bytes()), err // double quotes have the same escapes in both
}

func quoteUnsafe(node *yaml.Node) {
	if strings.ContainsFunc(node.Value, needsEscape) {
		node.Style = yaml.DoubleQuotedStyle
	}
	for _, child := range node.Content {
		quoteUnsafe(child)
	}
}

// needsEscape is isUnsafe for a document of several lines.
func needsEscape(r rune) bool { return r != '\n' && isUnsafe(r) }
