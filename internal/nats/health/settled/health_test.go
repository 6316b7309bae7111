package settled

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
)

func TestWhichHealthChecksUnsettleAServer(t *testing.T) {
	const healthy = "the server answers and its JetStream is up"
	for errors, want := range map[string]string{
		`[{"error":"catching up"},{"error":"stream write error: EIO"}]`: "q-0 cannot write: stream write error: EIO",
		`[{"error":"catching up"}]`:                                     healthy,
		`[{"error":"can not lookup account"}]`: "JetStream is not up on q-0: " +
			"can not lookup account",
		`malformed`: "q-0 did not answer the health check",
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/healthz" {
				http.Error(w, `{"errors":`+errors+`}`, http.StatusServiceUnavailable)
				return
			}
			_, _ = fmt.Fprint(w, `{"server_id":"id","server_name":"q-0"}`)
		}))

		got := Check(t.Context(), monitorapi.Client{}, []Target{{Name: "q-0", At: server.URL}}, true)
		server.Close()
		if got.Message != want {
			t.Errorf("%s: got.Message = %q, want %q", errors, got.Message, want)
		}
		if actual := got.SettledExcept(func(string) bool { return false }); actual != (want == healthy) {
			t.Errorf("%s: got.SettledExcept(...) = %t, want %t; got = %+v", errors, actual, want == healthy, got)
		}
		if got.Servers["q-0"].Health.Unknown != (errors == "malformed") {
			t.Errorf(`%s: got.Servers["q-0"].Health.Unknown = %t, want %t`,
				errors, got.Servers["q-0"].Health.Unknown, errors == "malformed")
		}
	}
}

// A server that is behind in the meta group checks no stream, and so cannot report a write error or a catch-up.
func TestHealthChecksThatEndEarlyAreRepeated(t *testing.T) {
	const early = `{"error":"JetStream is not current with the meta leader"}`
	for name, tc := range map[string]struct{ later, want string }{
		"brief": {later: ``, want: "every member is current"},
		"lasting": {
			later: early,
			want:  "q-0 stopped the health check before the streams: JetStream is not current",
		},
		"hides a write error": {
			later: `{"account":"A","stream":"S","error":"stream write error"}`,
			want:  "q-0 cannot write",
		},
	} {
		var checked atomic.Bool
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.URL.Path != "/healthz":
				_, _ = fmt.Fprint(w, `{"server_id":"id","server_name":"q-0","meta_cluster":{"leader":"q-0"}}`)
			case checked.Swap(true):
				_, _ = fmt.Fprint(w, `{"errors":[`+tc.later+`]}`)
			default:
				_, _ = fmt.Fprint(w, `{"errors":[`+early+`]}`)
			}
		}))

		got := Check(t.Context(), monitorapi.Client{}, []Target{{Name: "q-0", At: server.URL}}, true)
		server.Close()
		if !strings.Contains(got.Message, tc.want) {
			t.Errorf("%s: got.Message = %q, want it to contain %q; got.Reason = %s", name, got.Message, tc.want, got.Reason)
		}
	}
}

func TestServerThatMayHideStreamsIsUnlisted(t *testing.T) {
	const loaded = `"total":1,"account_details":[{"id":"A","stream_detail":[{"name":"S"}]}]`
	for name, tc := range map[string]struct{ errors, jsz, want string }{
		"empty":                  {errors: `[]`, jsz: `"total":0`, want: ""},
		"loaded stream lags":     {errors: `[{"account":"A","stream":"S","error":"catching up"}]`, jsz: loaded, want: ""},
		"loaded stream has data": {errors: `[]`, jsz: loaded, want: ""},
		"stream is not loaded": {
			errors: `[{"account":"A","stream":"T","error":"not found"}]`,
			jsz:    loaded,
			want:   "not found",
		},
		"account is unresolved": {
			errors: `[{"account":"B","error":"could not be resolved"}]`,
			jsz:    loaded,
			want:   "resolved",
		},
		"checks ended early": {errors: `[{"error":"no meta leader"}]`, jsz: `"total":0`, want: "meta leader"},
		"checks failed":      {errors: `malformed`, jsz: `"total":0`, want: "did not answer"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/healthz" {
				_, _ = fmt.Fprint(w, `{"errors":`+tc.errors+`}`)
				return
			}
			_, _ = fmt.Fprint(w, `{"server_id":"id","server_name":"q-0","meta_cluster":{},`+tc.jsz+`}`)
		}))

		observed := Observe(t.Context(), monitorapi.Client{}, []Target{{Name: "q-0", At: server.URL}}, true)
		server.Close()
		got := observed.Placement().Unlisted["q-0"]
		streams, known := observed.Streams().Get()
		if (got == "") != (tc.want == "") {
			t.Errorf("%s: got %q, want it empty: %t", name, got, tc.want == "")
		}
		if !strings.Contains(got, tc.want) {
			t.Errorf("%s: got %q, want it to contain %q", name, got, tc.want)
		}
		if (known && len(streams) == 0) != (name == "empty") {
			t.Errorf("%s: (known && len(streams) == 0) = %t, want %t", name, known && len(streams) == 0, name == "empty")
		}
	}
}
