package settled

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
)

// scripted is a MonitorAPI that replies from memory. The key is the base URL, which in these tests is the server's
// name.
type scripted map[string]script

type script struct {
	varz  monitorapi.Varz
	pages []monitorapi.Jsz // by request, whatever the offset
	fails int              // the request that fails, counted from 1: /varz, then the pages
	asked []string
}

var errScripted = errors.New("connection refused")

func (s scripted) Varz(_ context.Context, base string) (monitorapi.Varz, error) {
	if s[base].fails == 1 {
		return monitorapi.Varz{}, errScripted
	}
	return s[base].varz, nil
}

func (s scripted) Jsz(_ context.Context, base string, offset, limit int) (monitorapi.Jsz, error) {
	script := s[base]
	script.asked = append(script.asked, fmt.Sprintf("%d+%d", offset, limit))
	s[base] = script
	if script.fails == 1+len(script.asked) {
		return monitorapi.Jsz{}, errScripted
	}
	return script.pages[len(script.asked)-1], nil
}

// page returns a /jsz page with the given accounts from the server with ID "id".
func page(total int, accounts ...string) monitorapi.Jsz {
	reply := monitorapi.Jsz{ServerID: "id", Total: total, Meta: &monitorapi.Meta{Leader: "a"}}
	for _, id := range accounts {
		reply.Accounts = append(reply.Accounts, monitorapi.Account{
			ID: id, Name: "name of " + id, Streams: []monitorapi.Stream{{Name: "S"}},
		})
	}
	return reply
}

func TestObserveDetectsSilentServers(t *testing.T) {
	itself := monitorapi.Varz{ID: "id", Name: "a"}
	for name, tc := range map[string]struct {
		script script
		noURL  bool
		why    string // empty: it is not silent
		asked  []string
	}{
		"one page of accounts": {
			script: script{varz: itself, pages: []monitorapi.Jsz{page(2, "A", "B")}}, asked: []string{"0+2"},
		},
		"no account": {script: script{varz: itself, pages: []monitorapi.Jsz{page(0)}}, asked: []string{"0+2"}},
		"one account more": {
			script: script{varz: itself, pages: []monitorapi.Jsz{page(3, "A", "B"), page(3, "C")}},
			asked:  []string{"0+2", "2+2"},
		},
		"no address":           {noURL: true, why: "no address"},
		"/varz fails":          {script: script{fails: 1}, why: "connection refused"},
		"wrong server name":    {script: script{varz: monitorapi.Varz{ID: "id", Name: "b"}}, why: `answers as "b"`},
		"the first page fails": {script: script{varz: itself, fails: 2}, asked: []string{"0+2"}, why: "connection refused"},
		"the second page fails": {
			script: script{varz: itself, fails: 3, pages: []monitorapi.Jsz{page(3, "A", "B")}},
			asked:  []string{"0+2", "2+2"}, why: "connection refused",
		},
		"server process changed": {
			script: script{varz: monitorapi.Varz{ID: "other", Name: "a"}, pages: []monitorapi.Jsz{page(0)}},
			asked:  []string{"0+2"}, why: "replaced",
		},
		"account added between pages": {
			script: script{varz: itself, pages: []monitorapi.Jsz{page(3, "A", "B"), page(4, "C")}},
			asked:  []string{"0+2", "2+2"}, why: "accounts changed",
		},
		"an account is missing": {
			script: script{varz: itself, pages: []monitorapi.Jsz{page(3, "A")}}, asked: []string{"0+2"}, why: "accounts changed",
		},
		"accounts shifted between pages": {
			script: script{varz: itself, pages: []monitorapi.Jsz{page(4, "A", "B"), page(4, "B", "C")}},
			asked:  []string{"0+2", "2+2"}, why: "accounts changed",
		},
		"the last page is short": {
			script: script{varz: itself, pages: []monitorapi.Jsz{page(3, "A", "B"), page(3)}},
			asked:  []string{"0+2", "2+2"}, why: "accounts changed",
		},
	} {
		t.Run(name, func(t *testing.T) {
			api := scripted{"a": tc.script}
			target := Target{Name: "a", At: "a"}
			if tc.noURL {
				target.At = ""
			}
			o := reader{api: api, jetstream: true, page: 2}.observe(t.Context(), []Target{target})
			_, known := o.Servers[0].Answer.Get()

			if why := o.Servers[0].Answer.Why(); known != (tc.why == "") || !strings.Contains(why, tc.why) {
				t.Errorf("known %v, because %q; want %q", known, why, tc.why)
			}
			if diff := cmp.Diff(tc.asked, api["a"].asked); diff != "" {
				t.Errorf("pages requested: -want +got\n%s", diff)
			}
		})
	}
}

func TestObserveMapsReplies(t *testing.T) {
	peers := []monitorapi.Peer{{Name: "b", Current: true}}
	start := time.Date(2026, 11, 1, 8, 0, 0, 0, time.UTC)
	api := scripted{"http://a": {
		varz: monitorapi.Varz{
			ID: "id", Name: "a", Version: "2.15.3", Start: start, Now: start.Add(time.Hour),
			Metadata: map[string]string{"config_revision": "0123456789"},
		},
		pages: []monitorapi.Jsz{
			{ServerID: "id", Total: 1, Meta: &monitorapi.Meta{Leader: "a", Replicas: peers}, Accounts: []monitorapi.Account{{
				ID: "AKEY", Name: "shop", Streams: []monitorapi.Stream{{
					Name: "ORDERS", Config: &monitorapi.StreamConfig{Replicas: 3},
					Cluster: &monitorapi.Group{RaftGroup: "S-1", Leader: "b", Replicas: peers},
					State:   monitorapi.StreamState{Messages: 2, LastSeq: 9},
					Consumers: []monitorapi.Consumer{
						{
							Name: "one", Config: &monitorapi.ConsumerConfig{Durable: "one", Replicas: 1},
							Cluster: &monitorapi.Group{Leader: "a"},
						},
						{Name: "starting", Config: &monitorapi.ConsumerConfig{Durable: "starting"}},
					},
				}, {Name: "ALONE", Config: &monitorapi.StreamConfig{Replicas: 1}, State: monitorapi.StreamState{Messages: 7}}},
			}}},
		},
	}}

	want := Observation{JetStream: true, Servers: []Server{{Name: "a"}}}
	wantAnswer := Answer{
		ServerFacts: ServerFacts{
			ID: "id", Version: "2.15.3", ConfigRevision: "0123456789", Start: start, Uptime: time.Hour, KnowsMetaLeader: true,
			Unreplicated:          loss.Loss{loss.Exactly("stream", "shop/ALONE", 7, "message")},
			UnreplicatedConsumers: []string{"shop/ORDERS/one"},
			PredatingStreams:      []string{"shop/ALONE"},
			PredatingConsumers:    []string{"shop/ORDERS/one"},
			Progress: []StreamProgress{
				{Group: Group{Account: "AKEY", Stream: "ALONE"}, StreamState: monitorapi.StreamState{Messages: 7}},
			},
			Consumers: ConsumerCounts{Replicas: 2},
			Streams: []StoredStream{
				{Account: "AKEY", Name: "ORDERS", Replicas: 3, LastSeq: 9}, {Account: "AKEY", Name: "ALONE", Replicas: 1},
			},
		}, JetStreamUp: true,
		Reports: []Report{
			{Raft: true, Leader: "a", Members: peers},
			{
				Group: Group{Account: "AKEY", Stream: "ORDERS"}, AccountName: "shop", Replicas: 3, Raft: true,
				Leader: "b", Members: peers, LastSeq: 9, RaftGroup: "S-1", Contents: new(replicas.Sample(0, 9, 2)),
			},
			{Group: Group{Account: "AKEY", Stream: "ORDERS", Consumer: "one"}, AccountName: "shop", Replicas: 1, Leader: "a"},
			{Group: Group{Account: "AKEY", Stream: "ORDERS", Consumer: "starting"}, AccountName: "shop", Replicas: 3},
			{
				Group: Group{Account: "AKEY", Stream: "ALONE"}, AccountName: "shop", Replicas: 1,
				Contents: new(replicas.Sample(0, 0, 7)),
			},
		},
	}

	got := Observe(t.Context(), api, []Target{{Name: "a", At: "http://a"}}, true)
	answer, _ := got.Servers[0].Answer.Get()
	if diff := cmp.Diff(wantAnswer, answer, cmpopts.IgnoreFields(replicas.Rules{}, "Digest")); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
	if got.JetStream != want.JetStream || got.Servers[0].Name != want.Servers[0].Name {
		t.Errorf("got %+v", got)
	}
	if diff := cmp.Diff([]string{"0+1024"}, api["http://a"].asked); diff != "" {
		t.Errorf("pages requested: -want +got\n%s", diff)
	}
}

func TestOnlyAConsumerWithItsOwnTwoReplicasIsListed(t *testing.T) {
	consumers := []monitorapi.Consumer{
		{Name: "two", Config: &monitorapi.ConsumerConfig{Durable: "two", Replicas: 2}},
		{Name: "default", Config: &monitorapi.ConsumerConfig{Durable: "default"}},
	}
	var answer Answer

	answer.addAccount(monitorapi.Account{Name: "A", Streams: []monitorapi.Stream{
		{Name: "TWO", Config: &monitorapi.StreamConfig{Replicas: 2}, Consumers: consumers},
		{Name: "THREE", Config: &monitorapi.StreamConfig{Replicas: 3}, Consumers: consumers},
	}})

	if diff := cmp.Diff([]string{"A/THREE/two"}, answer.TwoReplicaConsumers); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
}

func TestMirrorShowsNoProgressOfItsOwn(t *testing.T) {
	var mirror monitorapi.Stream
	if err := json.Unmarshal([]byte(`{"config":{"mirror":{"name":"ORDERS"}}}`), &mirror); err != nil {
		t.Fatal(err)
	}
	var answer Answer

	answer.addAccount(monitorapi.Account{Streams: []monitorapi.Stream{mirror}})

	if len(answer.Progress) > 0 {
		t.Errorf("got %+v, want no progress", answer.Progress)
	}
}

func TestJetStreamIsNotUp(t *testing.T) {
	api := scripted{
		"a": {varz: monitorapi.Varz{ID: "id", Name: "a"}, pages: []monitorapi.Jsz{{ServerID: "id", Disabled: true}}},
	}
	answer, known := Observe(t.Context(), api, []Target{{Name: "a", At: "a"}}, true).Servers[0].Answer.Get()
	if diff := cmp.Diff(Answer{ServerFacts: ServerFacts{ID: "id"}}, answer); !known || diff != "" {
		t.Errorf("known %v; -want +got\n%s", known, diff)
	}
}

func TestObserveSkipsGroupsWithoutJetStream(t *testing.T) {
	api := scripted{"a": {varz: monitorapi.Varz{ID: "id", Name: "a"}}}
	o := Observe(t.Context(), api, []Target{{Name: "a", At: "a"}}, false)
	if v := Judge(o); !v.Settled || len(api["a"].asked) > 0 {
		t.Errorf("requested %v, verdict %+v", api["a"].asked, v)
	}
}

// hanging is a MonitorAPI that blocks until released and counts the blocked calls.
type hanging struct {
	waiting atomic.Int32
	release chan struct{}
}

func (h *hanging) Varz(_ context.Context, base string) (monitorapi.Varz, error) {
	h.waiting.Add(1)
	<-h.release
	return monitorapi.Varz{ID: base, Name: base}, nil
}

func (h *hanging) Jsz(context.Context, string, int, int) (monitorapi.Jsz, error) {
	return monitorapi.Jsz{}, errScripted
}

func TestObserveBoundsConcurrency(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := &hanging{release: make(chan struct{})}
		var targets []Target
		for i := range 20 {
			name := fmt.Sprintf("demo-%d", i)
			targets = append(targets, Target{Name: name, At: name})
		}
		done := make(chan Observation)
		go func() { done <- Observe(t.Context(), api, targets, false) }()

		synctest.Wait()
		if got := api.waiting.Load(); got != maxConcurrent {
			t.Errorf("%d concurrent requests, want %d", got, maxConcurrent)
		}

		close(api.release)
		for i, server := range (<-done).Servers {
			answer, ok := server.Answer.Get()
			if !ok {
				t.Errorf("server %d: server.Answer.Get() ok = false, want true", i)
				continue
			}
			if answer.ID != targets[i].Name {
				t.Errorf("server %d: answer.ID = %q, want %q", i, answer.ID, targets[i].Name)
			}
			if server.Name != targets[i].Name {
				t.Errorf("server %d: server.Name = %q, want %q", i, server.Name, targets[i].Name)
			}
		}
	})
}

func TestStreams(t *testing.T) {
	began := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	alone := func(name string, reports ...Report) Server {
		return Server{
			Name: name, Answer: fact.Known(Answer{
				JetStreamUp: true, Reports: reports, ServerFacts: ServerFacts{Start: began.Add(time.Second)},
			}), ContainerStart: began,
		}
	}

	up := func(name string, reports ...Report) Server { // the meta group shows that it has recovered
		server := alone(name, append(reports, Report{Raft: true})...)
		server.ContainerStart = time.Time{}
		return server
	}
	stream := func(account, name string) Report {
		return Report{Group: Group{Account: account, Stream: name}, AccountName: account}
	}
	consumer := Report{Group: Group{Account: "a", Stream: "s", Consumer: "c"}, AccountName: "a"}
	since := func(server Server, at time.Time) Server {
		server.ContainerStart = at
		return server
	}

	for name, tc := range map[string]struct {
		servers []Server
		want    []string
		unknown string
	}{
		"none": {servers: []Server{up("a"), up("b")}, want: nil},
		"deduplicated and sorted": {
			servers: []Server{
				up("a", stream("b", "s"), stream("a", "s"), consumer), up("b", stream("a", "s"), stream("a", "r")),
			}, want: []string{"a/r", "a/s", "b/s"},
		},
		"a consumer alone": {servers: []Server{up("a", consumer)}, want: []string{"a/s"}},
		"a silent server": {
			servers: []Server{up("a", stream("a", "s")), {Name: "b", Answer: fact.Unknown[Answer]("no")}},
			unknown: "b does not answer",
		},
		"JetStream is down": {
			servers: []Server{up("a"), {Name: "b", Answer: fact.Known(Answer{})}}, unknown: "JetStream is not up on b",
		},
		"MQTT streams, one with a message on one replica": {
			servers: []Server{
				up("a", Report{Group: Group{Stream: "$MQTT_sess"}, AccountName: "a", Empty: true},
					Report{Group: Group{Stream: "own"}, AccountName: "a", Empty: true}),
				up("b", Report{Group: Group{Stream: "$MQTT_sess"}, AccountName: "a"},
					Report{Group: Group{Stream: "$MQTT_msgs"}, AccountName: "a", Empty: true},
					Report{Group: Group{Stream: "$MQTT_msgs", Consumer: "c"}, AccountName: "a"}),
			},
			want: []string{"a/$MQTT_sess", "a/own"},
		},
		"one server is recovering": {servers: []Server{up("a"), alone("b")}, unknown: "JetStream is not up on b"},
		"standalone":               {servers: []Server{alone("a", stream("a", "s"))}, want: []string{"a/s"}},
		"alone in its meta group":  {servers: []Server{up("a")}, want: nil},
		"standalone, not ready":    {servers: []Server{since(alone("a"), time.Time{})}, unknown: "JetStream is not up on a"},
		"standalone, restarted since it was ready": {
			servers: []Server{since(alone("a"), began.Add(-9*time.Second))}, unknown: "JetStream is not up on a",
		},
		"standalone, slow process start": {servers: []Server{since(alone("a"), began.Add(-8*time.Second))}, want: nil},
	} {
		t.Run(name, func(t *testing.T) {
			got := Observation{JetStream: true, Servers: tc.servers}.Streams()
			streams, known := got.Get()
			if known != (tc.unknown == "") {
				t.Errorf("known = %t, want %t", known, tc.unknown == "")
			}
			if actual := got.Why(); actual != tc.unknown {
				t.Errorf("got.Why() = %q, want %q", actual, tc.unknown)
			}
			if !slices.Equal(streams, tc.want) {
				t.Errorf("streams = %q, want %q", streams, tc.want)
			}
		})
	}
}

// oversized is a server whose JetStream report exceeds the size limit.
type oversized struct{ name string }

func (f oversized) Varz(context.Context, string) (monitorapi.Varz, error) {
	return monitorapi.Varz{ID: "id", Name: f.name}, nil
}

func (oversized) Jsz(context.Context, string, int, int) (monitorapi.Jsz, error) {
	return monitorapi.Jsz{}, fmt.Errorf("reading: %w", monitorapi.ErrTooLarge)
}

// Only persistent failures have a Cause, which keeps the condition message stable.
func TestPersistentFailureCause(t *testing.T) {
	for name, tc := range map[string]struct {
		api  MonitorAPI
		want string
	}{
		"oversized reply": {api: oversized{"a"}, want: "its JetStream report exceeds the controller's size limit"},
		"another server":  {api: oversized{"b"}, want: `a different server, "b", responds at its address`},
		"no connection":   {api: scripted{"a": {fails: 1}}, want: ""},
	} {
		t.Run(name, func(t *testing.T) {
			o := Observe(t.Context(), tc.api, []Target{{Name: "a", At: "a"}}, true)
			if _, known := o.Servers[0].Answer.Get(); known || o.Servers[0].Cause != tc.want {
				t.Errorf("known %v, lasting %q", known, o.Servers[0].Cause)
			}
		})
	}
}
