package controller

import (
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/lifecycle"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
)

func TestRaftGroupIsKeptOnlyForTheSameStream(t *testing.T) {
	const recorded, later = "2027-01-01T00:00:00Z", "2027-01-02T00:00:00Z"
	for name, test := range map[string]struct {
		created     v1beta1.Timestamp
		group, want string
	}{
		"a starting server reports no group": {created: recorded, want: "old"},
		"scaling renamed the group":          {created: recorded, group: "new", want: "new"},
		"a single replica replaced it":       {created: later},
	} {
		t.Run(name, func(t *testing.T) {
			s := session{Resource: managed.View(&v1beta1.NatsStream{})}
			s.Status.Server = v1beta1.ServerStatus{Created: recorded, RaftGroup: "old"}
			s.seen = observation{
				server:   v1beta1.ServerStatus{Created: test.created, RaftGroup: test.group},
				contents: lifecycle.Contents{Created: test.created, RaftGroup: test.group},
			}

			gomega.NewWithT(t).Expect(s.serverStatus().RaftGroup).To(gomega.Equal(test.want))
		})
	}
}
