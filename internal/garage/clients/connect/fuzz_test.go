package connect

import (
	"io"
	"net/http"
	"strings"
	"testing"
)

type fixedReply string

func (body fixedReply) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusForbidden, Body: io.NopCloser(strings.NewReader(string(body)))}, nil
}

// FuzzRegionProbe checks that no reply causes a panic, or a region that is too long to cache.
func FuzzRegionProbe(f *testing.F) {
	const refusal = `<?xml version="1.0" encoding="UTF-8"?><Error><Code>AccessDenied</Code><Region>eu</Region></Error>`
	f.Add(refusal)
	f.Add("<Error><Region>" + strings.Repeat("x", maxProbeReply+1) + "</Region></Error>")
	f.Add(`<!DOCTYPE a [<!ENTITY b "c">]><Error><Region><![CDATA[a]]>&#65;&b;</Region></Error>`)

	f.Fuzz(func(t *testing.T, body string) {
		region := NewPool(nil, nil, fixedReply(body)).probe(t.Context(), "http://s3")
		if len(region) > maxProbeReply || body == refusal && region != "eu" {
			t.Errorf("got region %q", region)
		}
	})
}
