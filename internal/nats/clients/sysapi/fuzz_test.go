package sysapi

import (
	"bytes"
	"compress/gzip"
	"context"
	"testing"

	"github.com/nats-io/nats.go"
)

// FuzzReplies passes each reply to the decoders of all queries, which the monitoring port shares. None may panic.
func FuzzReplies(f *testing.F) {
	reply := []byte(`{"server":{"id":"a"},"statsz":{"routes":[{}]},"data":{"server_id":"a","server_name":"a",
		"meta_cluster":{"leader":"a","replicas":[{"name":"b"}]},"errors":[{}],"leafs":[{}],"outbound_gateways":{"a":{}},
		"account_details":[{"stream_detail":[{"config":{},"state":{},"cluster":{},"consumer_detail":[{"name":"c"}]}]}]}}`)
	var compressed bytes.Buffer
	compressor := gzip.NewWriter(&compressed)
	_, _ = compressor.Write(reply)
	_ = compressor.Close()
	f.Add("", reply)
	f.Add("gzip", compressed.Bytes())

	f.Fuzz(func(t *testing.T, encoding string, data []byte) {
		ctx := t.Context()
		c := &Client{send: func(context.Context, string, []byte) (*nats.Msg, error) {
			return &nats.Msg{Header: nats.Header{"Content-Encoding": {encoding}}, Data: data}, nil
		}}
		_, _ = c.Describe(ctx, "a")
		_, _ = c.Stats(ctx, "a")
		_, _ = c.Varz(ctx, "a")
		_, _ = c.Jsz(ctx, "a", 0, 1)
		_, _ = c.Healthz(ctx, "a")
		_, _ = c.Gatewayz(ctx, "a")
		_, _ = c.Leafz(ctx, "a")
		_, _ = c.Accountz(ctx, "a")
		_, _ = c.RemoteMeta(ctx, "a")
	})
}
