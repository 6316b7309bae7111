package natsconf_test

import (
	"encoding/json"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/conf"

	"github.com/holdfast-dev/holdfast/internal/nats/shared/natsconf"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// texts returns every character up to U+00FF, and random strings of what is special in either syntax.
func texts() (all []string) {
	for char := range rune(256) {
		all = append(all, string(char))
	}

	parts := []string{
		`\`, `"`, `'`, "x41", "u0041", "b", "f", "$HOME", "#", "//", "{", "}", "<&>", " ", "\n", "\x00", "\b", "\f", "\x1b",
		"\x7f", "\u0085", "\u2028", "\u2029", "\ufeff", "\ufffd", "\U0001f600", "include",
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		var text strings.Builder
		for range random.IntN(8) {
			text.WriteString(parts[random.IntN(len(parts))])
		}
		all = append(all, text.String())
	}
	return all
}

func TestEncodedTextReachesBothParsersUnchanged(t *testing.T) {
	for _, text := range texts() {
		key := "key"
		if natsconf.IsKey(text) {
			key += text
		}
		encoded := natsconf.Encode(map[string]string{key: text})

		server, err := conf.Parse(string(encoded))
		if err != nil || server[key] != text {
			t.Errorf("%q: nats-server reads %q, %v", text, server, err)
		}

		var operator map[string]string
		must.Succeed(t, json.Unmarshal(natsconf.JSON(encoded), &operator))
		if operator[key] != text {
			t.Errorf("%q: the operator reads %q", text, operator)
		}
	}
}

func TestQuotedBytesReachTheServerUnchanged(t *testing.T) {
	for _, text := range append(texts(), "\xff\xc3") {
		server, err := conf.Parse("key: " + natsconf.Quote(text))
		if err != nil || server["key"] != text {
			t.Errorf("%q: nats-server reads %q, %v", text, server, err)
		}
	}
}
