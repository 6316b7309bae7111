// Package redact removes recognizable credentials from text. Every condition, event and log line passes through it.
//
// It is the last defence, because most secrets cannot be recognized. Code that handles a secret must not put it into
// an error or a message in the first place.
package redact

import (
	"regexp"
	"strings"
)

// Placeholder replaces each removed value.
const Placeholder = "REDACTED"

var (
	// tokens matches JWTs, NKey seeds, cephx keys, PEM private keys, S3 signatures and bearer tokens.
	tokens = regexp.MustCompile(`eyJ[\w-]+\.[\w-]+\.[\w-]+|\bS[OAUNCX][A-Z2-7]{56}\b|AQ[A-Za-z0-9+/]{36}==|` +
		`-----BEGIN [A-Z ]*PRIVATE KEY-----[^-]*|(?i:(signature=))[^&\s"]+|(Bearer )[^&\s"]+`)
	// A password that is not percent-encoded can contain any character, so the match extends to the last @. Only a
	// quoted URL can be followed across white space.
	userInfo  = regexp.MustCompile(`"[a-zA-Z][\w+.-]*://(?:\\.|[^"\\\n])*@(?:sha256:)?|://\S*@(?:sha256:)?`)
	namedPort = regexp.MustCompile(`^[^:/\[]+:\d*[^\d:/][^:]*$`)
	scheme    = regexp.MustCompile(`^[a-zA-Z][\w+.-]*://`)
)

// Text removes JWTs, NKey seeds, cephx and private keys, bearer tokens, S3 signatures and the credentials in URLs.
func Text(text string) string {
	text = tokens.ReplaceAllString(text, "${1}${2}"+Placeholder)
	if !strings.Contains(text, "@") {
		return text
	}

	return userInfo.ReplaceAllStringFunc(text, func(match string) string {
		if strings.HasSuffix(match, "@sha256:") && strings.Count(match, "@") == 1 { // an image ID
			return match
		}
		before, _, _ := strings.Cut(match, "://")
		return before + "://" + Placeholder + match[strings.LastIndex(match, "@"):]
	})
}

// URL removes the user name, password or token from a value that is meant to be a URL. Unlike url.URL.Redacted, it
// also works if the value is malformed or has no scheme.
func URL(value string) string {
	if at := strings.LastIndex(value, "@"); at >= 0 {
		return scheme.FindString(value) + Placeholder + value[at:]
	}
	// A comma in a password splits a URL in a YAML list. The first part then has the password in place of the port.
	if prefix := scheme.FindString(value); namedPort.MatchString(value[len(prefix):]) {
		return prefix + Placeholder
	}
	return value
}
