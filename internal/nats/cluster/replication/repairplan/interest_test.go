package repairplan

import (
	"testing"

	"github.com/onsi/gomega"
)

func TestOnlyFullerReplicaOfASuspectedInterestStreamLeadsItsConsumers(t *testing.T) {
	for isInterest, want := range map[bool][]string{true: {"", "billing"}, false: {""}} {
		r := request("", "", "fHh")
		d := r.Damage[0]
		d.Suspected = new(true)
		now := r.Groups[orders]
		now.Consumers = map[string]string{"audit": "a", "billing": "c"}
		for i := range now.Replicas {
			now.Replicas[i].Rules.FollowConsumers = isInterest
		}

		to, moved := LeaderMoves(d, now, nil)

		g := gomega.NewWithT(t)
		g.Expect(to).To(gomega.Equal("a"))
		g.Expect(moved).To(gomega.Equal(want), "Interest retention: %t", isInterest)
	}
}
