package redact_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/kit/redact"
)

func TestTextRemovesCredentials(t *testing.T) {
	for _, text := range []string{
		"dial nats://app:HIDE@KEEP:4222 KEEP",
		"dial nats://HIDE@KEEP:4222",
		"dial nats://app:ab/HIDE?#%@HIDE@KEEP:4222",
		`dial nats://app:a"HIDE@KEEP:4222`,
		"parse " + strconv.Quote(`nats://app:a "b" HIDE@KEEP:4222`) + ": KEEP",
		"nats://app:HIDE@a:4222,nats://app:HIDE@KEEP:4222",
		"KEEP eyJHIDE.HIDE.HIDE KEEP SU" + strings.Repeat("HIDE", 14),
		"GET /KEEP?X-Amz-Signature=HIDE&KEEP Authorization: Bearer HIDE KEEP",
		"KEEP -----BEGIN EC PRIVATE KEY-----\nHIDE\naHIDE\n-----END EC PRIVATE KEY----- KEEP",
		"KEEP --add-key AQ" + strings.Repeat("HIDE", 9) + "== KEEP",
		"docker-pullable://KEEP/nats@sha256:KEEP",
		"the bearer KEEP of node KEEP@KEEP:3901 at http://KEEP:3903",
	} {
		got := redact.Text(text)
		if strings.Contains(got, "HIDE") || strings.Count(got, "KEEP") != strings.Count(text, "KEEP") {
			t.Errorf("%s became %s", text, got)
		}
		if again := redact.Text(got); again != got {
			t.Errorf("%s changed again, to %s", got, again)
		}
	}
}

func TestURLRemovesCredentialsFromMalformedValues(t *testing.T) {
	for value, want := range map[string]string{
		"nats://host:4222":            "nats://host:4222",
		"nats://app:a b/@c@host:4222": "nats://REDACTED@host:4222",
		"app:pass://word@host":        "REDACTED@host",
		"nats://app:pass":             "nats://REDACTED",
		"http://[::1]:80/a":           "http://[::1]:80/a",
		"http://host:80/a":            "http://host:80/a",
	} {
		if got := redact.URL(value); got != want {
			t.Errorf("%s became %s", value, got)
		}
	}
}
