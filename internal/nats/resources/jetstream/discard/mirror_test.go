package discard

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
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
		"caught up":           {mirror: "", link: "null", origin: `{"state": {"last_seq": 5, "messages": 5}}`, want: ""},
		"behind, with no lag": {mirror: "", link: "{}", origin: ahead, want: "up to 3 messages of origin stream o"},
		"purged origin":       {mirror: "", link: "{}", origin: `{"state": {"last_seq": 8}}`, want: ""},
		"recreated origin":    {mirror: "", link: "{}", origin: `{"state": {"last_seq": 1, "messages": 1}}`, want: unknown},
		"missing origin":      {mirror: "", link: "{}", origin: "null", want: unknown},
		"external and ahead": {
			mirror: external,
			link:   `{"lag": 2, "active": 1}`,
			origin: "null",
			want:   "up to 2 messages of origin stream o",
		},
		"external and silent": {mirror: external, link: `{"lag": 2, "active": 6000000000}`, origin: "null", want: unknown},
		"never reached":       {mirror: external, link: `{"lag": 2, "active": -1}`, origin: "null", want: unknown},
		"external":            {mirror: external, link: "{}", origin: ahead, want: unknown},
	} {
		stream := decode(`{"config": {"mirror": {"name": "o"` + c.mirror + `}}, "mirror": ` + c.link + `}`)
		stream.State.LastSeq = 5
		lost := Unmirrored(stream, map[string]*jsapi.Info{"o": decode(c.origin)})
		if got := strings.Join(lost.Phrases(), ""); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
