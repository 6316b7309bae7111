package jsapi

import (
	"context"
	"io"
	"testing"
)

// FuzzReplies decodes each reply as an object and as a list. Neither that nor reading the result may panic.
func FuzzReplies(f *testing.F) {
	const info = `{"config":{"name":"a","metadata":{"a":"b"},"max_bytes":1},"created":"2026-01-01T00:00:00Z",
		"cluster":{"replicas":[{}],"desired":{}},"state":{"messages":1},"sources":[{"error":{}}]}`
	f.Add([]byte(info))
	f.Add([]byte(`{"total":2,"limit":1,"streams":[` + info + `]}`))
	f.Add([]byte(`{"error":{"code":404,"err_code":10059},"api":{"level":1}}`))

	f.Fuzz(func(t *testing.T, data []byte) {
		requests := 0
		c := Client{Transport: func(context.Context, string, []byte) ([]byte, error) {
			requests++
			if requests > 4 {
				return nil, io.EOF
			}
			return data, nil
		}}

		read := func(_ string, info *Info) {
			_ = info.Config.Digest()
			_ = info.Config.Owner()
			_ = info.CreatedAt()
		}
		if info, _ := c.Get(t.Context(), "a"); info != nil {
			read("a", info)
		}
		_, _ = c.Level(t.Context())
		_ = c.List(t.Context(), read)
	})
}
