package inventory

import (
	"context"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// FuzzSurveys replaces the replies of two healthy servers, as selected by the bits of a mask. No survey may panic.
func FuzzSurveys(f *testing.F) {
	const group = `"cluster":{"name":"c","raft_group":"g","leader":"a","replicas":[{"name":"b","current":true}]}`
	healthy := pair(100, "")
	for _, request := range []string{`{"streams":true}`, `{"server_name":"b","streams":true}`} {
		reply, _ := healthy.Send(f.Context(), "JSZ", []byte(request))
		f.Add(reply, ^uint32(0))
		f.Add(reply, uint32(0xf0))
	}
	f.Add([]byte(`{"data":{"account":"A"},"total":2,"limit":1,"missing":["m"],"consumers":[{"name":"C",`+group+`}],
		"streams":[{"config":{"name":"S","num_replicas":2,"placement":{}},"state":{"consumer_count":1},`+group+`}]}`),
		^uint32(0))

	f.Fuzz(func(t *testing.T, reply []byte, mask uint32) {
		system := func() System {
			var requests atomic.Uint32
			return System{ServerID: "a", Send: func(ctx context.Context, subject string, body []byte) ([]byte, error) {
				switch n := requests.Add(1) - 1; {
				case n >= 32:
					return nil, io.EOF
				case mask>>n&1 == 1:
					return reply, nil
				}
				return healthy.Send(ctx, subject, body)
			}}
		}
		synctest.Test(t, func(t *testing.T) { // a survey pauses between its attempts
			ctx := t.Context()
			if snapshot, err := system().Cluster(ctx, nil); err == nil {
				_ = system().CheckConfined(ctx, snapshot)
				_ = system().CheckLoaded(ctx, snapshot.Servers, "")
			}
			_, _ = system().Supercluster(ctx)
			_, _ = AccountOfUser(ctx, system().Send)
			_, _ = Account(ctx, system().Send, "c", "a")
		})
	})
}
