package discard

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/jsapi"
)

func TestUnmirrored(t *testing.T) {
	const (
		unknown  = "an unknown number of messages of origin stream o"
		external = `, "external": {"api": "a"}`
		ahead    = `{"state": {"last_seq": 8, "messages": 8}}`
	)
	decode := func(text string) (info *jsapi.Info) {
		if err := json.Unmarshal([]byte(text), &info); err != nil {
			t.Fatal(err)
		}
		return info
	}

	for name, c := range map[string]struct{ mirror, link, origin, want string }{
		"caught up":           {"", "null", `{"state": {"last_seq": 5, "messages": 5}}`, ""},
		"behind, with no lag": {"", "{}", ahead, "up to 3 messages of origin stream o"},
		"purged origin":       {"", "{}", `{"state": {"last_seq": 8}}`, ""},
		"recreated origin":    {"", "{}", `{"state": {"last_seq": 1, "messages": 1}}`, unknown},
		"missing origin":      {"", "{}", "null", unknown},
		"external and ahead":  {external, `{"lag": 2, "active": 1}`, "null", "up to 2 messages of origin stream o"},
		"external and silent": {external, `{"lag": 2, "active": 6000000000}`, "null", unknown},
		"never reached":       {external, `{"lag": 2, "active": -1}`, "null", unknown},
		"external":            {external, "{}", ahead, unknown},
	} {
		stream := decode(`{"config": {"mirror": {"name": "o"` + c.mirror + `}}, "mirror": ` + c.link + `}`)
		stream.State.LastSeq = 5
		lost := Unmirrored(stream, map[string]*jsapi.Info{"o": decode(c.origin)})
		if got := strings.Join(lost.Phrases(), ""); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
