package reload

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
)

// Digest returns the config_digest that nats-server reports after loading config: the SHA-256 of the parsed
// configuration encoded as JSON. It returns "" if config is not JSON.
func Digest(config string) string {
	parsed, err := parse(config)
	if err != nil {
		return ""
	}

	var out bytes.Buffer
	// Use an Encoder, as nats-server does, to get the same trailing newline and HTML escaping.
	if err := json.NewEncoder(&out).Encode(parsed); err != nil {
		return ""
	}
	return fmt.Sprintf("sha256:%x", sha256.Sum256(out.Bytes()))
}
