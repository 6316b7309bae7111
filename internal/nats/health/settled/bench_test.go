package settled

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/test/support/monitorfake"
)

// storedReplies is a MonitorAPI that decodes replies from memory.
type storedReplies map[string]struct{ varz, jsz []byte }

func (k storedReplies) Varz(_ context.Context, base string) (reply monitorapi.Varz, err error) {
	return reply, json.Unmarshal(k[base].varz, &reply)
}

func (k storedReplies) Jsz(_ context.Context, base string, _, _ int) (reply monitorapi.Jsz, err error) {
	return reply, json.Unmarshal(k[base].jsz, &reply)
}

// large returns the replies of 100 servers with 10,000 R3 streams, each with a consumer, in ten accounts.
func large(b *testing.B) (replies storedReplies, targets []Target, size int) {
	b.Helper()
	var cluster monitorfake.Cluster
	for i := range 100 {
		name := fmt.Sprintf("demo-%d", i)
		url := fmt.Sprintf("http://%s:8222", name)
		cluster.Servers = append(cluster.Servers, monitorfake.Server{Name: name, URL: url, Version: "2.15.3"})
		targets = append(targets, Target{Name: name, At: url})
	}

	for i := range 10_000 {
		cluster.Streams = append(cluster.Streams, monitorfake.Stream{
			Account: fmt.Sprintf("A%d", i%10), Name: fmt.Sprintf("STREAM-%d", i), Replicas: 3, Consumers: 1,
		})
	}
	transport := &monitorfake.Transport{}
	if err := transport.Serve(cluster); err != nil {
		b.Fatal(err)
	}

	replies = storedReplies{}
	for _, target := range targets {
		reply := replies[target.At]
		reply.varz = fetch(b, transport, target.At+"/varz")
		reply.jsz = fetch(b, transport, target.At+"/jsz?offset=0&limit=1024")
		replies[target.At] = reply
		size += len(reply.varz) + len(reply.jsz)
	}
	return replies, targets, size
}

func fetch(tb testing.TB, transport *monitorfake.Transport, address string) []byte {
	tb.Helper()
	request, err := http.NewRequestWithContext(tb.Context(), http.MethodGet, address, nil)
	if err != nil {
		tb.Fatal(err)
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		tb.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		tb.Fatal(err)
	}
	return body
}

// rounds is how often a verdict is measured.
const rounds = 9

// BenchmarkVerdict compares the time for a verdict with the time to decode the replies alone. The two alternate, each
// after a garbage collection, so that background load affects both. It reports medians.
func BenchmarkVerdict(b *testing.B) {
	replies, targets, size := large(b)
	var decoding, judging, ratios []float64
	for range rounds {
		runtime.GC()
		begin := time.Now()
		replies.decode(b, targets)
		decode := time.Since(begin).Seconds()
		runtime.GC()
		begin = time.Now()
		replies.judge(b, targets)
		judge := time.Since(begin).Seconds()
		decoding = append(decoding, decode)
		judging = append(judging, judge)
		ratios = append(ratios, judge/decode)
	}

	b.ReportMetric(float64(size)/1e6, "replies-MB")
	for unit, figures := range map[string][]float64{
		"decoding-s": decoding, "verdict-s": judging, "verdict/decoding": ratios,
	} {
		slices.Sort(figures)
		b.ReportMetric(figures[rounds/2], unit)
	}
}

func (k storedReplies) decode(b *testing.B, targets []Target) {
	b.Helper()
	for _, target := range targets {
		if _, err := k.Varz(b.Context(), target.At); err != nil {
			b.Fatal(err)
		}
		if _, err := k.Jsz(b.Context(), target.At, 0, accountsPerPage); err != nil {
			b.Fatal(err)
		}
	}
}

// judge decodes the replies sequentially and evaluates them.
func (k storedReplies) judge(b *testing.B, targets []Target) {
	b.Helper()
	r := reader{api: k, jetstream: true, page: accountsPerPage}
	o := Observation{JetStream: true}
	for _, target := range targets {
		o.Servers = append(o.Servers, r.observeServer(b.Context(), target))
	}

	if v := Judge(o); !v.Settled {
		b.Fatalf("%s: v.Settled = false, want true; v.Message = %s", v.Reason, v.Message)
	}
}
