package inventory

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
)

// pair replies as the servers a and b. a leads the meta group and a stream, and lists b as current in both.
func pair(lastOnB int, healthOfB string) System {
	return System{
		ServerID: "a",
		Send: func(_ context.Context, subject string, body []byte) ([]byte, error) {
			request := struct {
				Name    string `json:"server_name"`
				Streams bool
			}{Name: "a"}
			_ = json.Unmarshal(body, &request) // a request by ID has no body
			last := 100
			health := ""
			other := "b"
			if request.Name == "b" {
				last = lastOnB
				health = healthOfB
				other = "a"
			}
			group := fmt.Sprintf(`"leader":"a","replicas":[{"name":%q,"current":true}]`, other)
			accounts := ""
			if request.Streams {
				accounts = fmt.Sprintf(`{"id":"A","stream_detail":[{"name":"S","config":{"num_replicas":2,"metadata":{%q:"uid"}},
				"state":{"messages":1,"last_seq":%d},"cluster":{"raft_group":"S-R2",%s}}]}`, v1beta1.MetadataOwner, last, group)
			}
			data := fmt.Sprintf(`{"server_id":%q,"total":1,"meta_cluster":{%s},"account_details":[%s]}`,
				request.Name, group, accounts)
			if strings.HasSuffix(subject, "HEALTHZ") {
				data = `{"errors":[` + health + `]}`
			}
			return fmt.Appendf(nil, `{"server":{"name":%[1]q,"id":%[1]q},"statsz":{"routes":[{"name":"b"}]},"data":%s}`,
				request.Name, data), nil
		},
	}
}

func TestClusterIsSettledAsForARollout(t *testing.T) {
	for name, tc := range map[string]struct {
		system System
		want   string
	}{
		"healthy":            {system: pair(100, ""), want: ""},
		"replica is copying": {system: pair(7, ""), want: "1 Raft group has a member on b that is not current"},
		"write error": {
			system: pair(100, `{"error":"stream write error: disk"}`),
			want:   "b cannot write: stream write error: disk",
		},
	} {
		s, err := tc.system.Cluster(t.Context(), nil)
		if err != nil {
			t.Fatalf("%s: err = %v, want nil", name, err)
		}
		if len(s.Missing) > 0 {
			t.Fatalf("%s: len(s.Missing) = %v, want 0: %q", name, len(s.Missing), s.Missing)
		}
		if len(s.Groups) != 1 {
			t.Fatalf("%s: len(s.Groups) = %v, want 1: %+v", name, len(s.Groups), s.Groups)
		}
		if s.Groups[0].Config.OwnerUID != "uid" {
			t.Fatalf(`%s: s.Groups[0].Config.OwnerUID = %q, want "uid"`, name, s.Groups[0].Config.OwnerUID)
		}

		if got := strings.Join(s.Unsettled, "; "); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}
