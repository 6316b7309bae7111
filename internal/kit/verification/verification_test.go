package verification

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/common"
)

const day = 24 * time.Hour

var created = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

type cluster struct {
	Input
	status Status
}

func newCluster() *cluster {
	c := &cluster{Input: Input{
		Interval: day,
		Members:  []Member{{Name: "a", Created: created}, {Name: "b", Created: created}},
		Now:      created.Add(time.Millisecond),
	}}
	return c.pass(time.Minute)
}

func (c *cluster) pass(d time.Duration) *cluster {
	c.status = Sync(c.status, c.Input)
	c.Now = c.Now.Add(d)
	return c
}

func (c *cluster) request(token string) *cluster {
	c.Request = token
	return c.pass(time.Second)
}

func (c *cluster) needB() *cluster {
	c.Members[1].NeededAfter = c.Now
	return c.pass(time.Second)
}

func (c *cluster) unschedule() *cluster {
	c.Interval = 0
	return c
}

func (c *cluster) start(member string) *cluster {
	c.status = Start(c.status, member, c.Now)
	return c
}

func (c *cluster) finish(result common.VerificationResult) *cluster {
	c.status = Finish(c.status, result, "", c.Now)
	return c
}

func (c *cluster) verify(member string) *cluster { return c.start(member).finish(common.Verified) }

func (c *cluster) fail(member string) *cluster { return c.start(member).finish(common.Unverified) }

func TestNext(t *testing.T) {
	for name, test := range map[string]struct {
		*cluster
		member string
		reason Reason
	}{
		"young":                   {cluster: newCluster(), reason: 0},
		"due since creation":      {cluster: newCluster().pass(day), member: "a", reason: Scheduled},
		"oldest first":            {cluster: newCluster().verify("a").pass(day), member: "b", reason: Scheduled},
		"on request only":         {cluster: newCluster().unschedule().fail("a").pass(day), reason: 0},
		"one at a time":           {cluster: newCluster().pass(day).start("a"), reason: 0},
		"needed before scheduled": {cluster: newCluster().pass(day).needB(), member: "b", reason: Needed},
		"requested before needed": {cluster: newCluster().request("1").verify("b").needB(), member: "a", reason: Requested},
		"need met":                {cluster: newCluster().needB().verify("b"), reason: 0},
		"started before the need": {
			cluster: newCluster().start("b").needB().finish(common.Verified),
			member:  "b",
			reason:  Needed,
		},
		"token stays": {cluster: newCluster().request("1").verify("a").verify("b").request("1"), reason: 0},
		"new token": {
			cluster: newCluster().request("1").verify("a").request("2"),
			member:  "a",
			reason:  Requested,
		},
		"cancelled":          {cluster: newCluster().request("1").request(""), reason: 0},
		"failure moves on":   {cluster: newCluster().request("1").fail("a"), member: "b", reason: Requested},
		"failure is delayed": {cluster: newCluster().needB().fail("b").pass(time.Minute), reason: 0},
		"failure is retried": {cluster: newCluster().fail("b").pass(time.Hour), member: "b", reason: Scheduled},
		"need is retried": {
			cluster: newCluster().unschedule().needB().fail("b").pass(time.Hour),
			member:  "b",
			reason:  Needed,
		},
		"slow failure": {
			cluster: newCluster().start("a").pass(time.Hour).finish(common.Unverified).pass(time.Hour),
			member:  "a",
			reason:  Scheduled,
		},
		"repeated failure": {cluster: newCluster().fail("a").fail("a").pass(time.Hour), reason: 0},
		"repeated slow failure": {
			cluster: newCluster().fail("a").start("a").pass(time.Hour).finish(common.Unverified).pass(3 * time.Hour),
			reason:  0,
		},
	} {
		turn, found := Next(test.status, test.Input)
		if turn.Member != test.member {
			t.Errorf("%s: turn.Member = %q, want %q", name, turn.Member, test.member)
		}
		if turn.Reason != test.reason {
			t.Errorf("%s: turn.Reason = %v, want %v", name, turn.Reason, test.reason)
		}
		if found != (test.member != "") {
			t.Errorf("%s: found = %t, want %t", name, found, test.member != "")
		}
	}
}

func TestRequestSkipsAnUnavailableMemberUntilItReturns(t *testing.T) {
	g := gomega.NewWithT(t)
	c := newCluster()
	c.Members[0].Unavailable = "down"
	c.request("1")

	turn, _ := Next(c.status, c.Input)
	g.Expect(turn.Member).To(gomega.Equal("b"))
	g.Expect(Pending(c.verify("b").status)).To(gomega.ConsistOf(gomega.HaveField("Unavailable", "down")))
	g.Expect(Pending(c.status)).NotTo(gomega.BeEmpty())

	c.Members = append(c.Members, Member{Name: "new", Created: c.Now})
	g.Expect(Pending(c.pass(0).verify("a").status)).To(gomega.BeEmpty())
}

func TestCancellingStopsOnlyRequestedWork(t *testing.T) {
	g := gomega.NewWithT(t)
	g.Expect(newCluster().request("1").start("b").request("").status.Current).To(gomega.BeNil())
	g.Expect(newCluster().needB().request("1").start("b").request("").status.Current).NotTo(gomega.BeNil())
}

func TestEvidenceEndsWithItsStorage(t *testing.T) {
	g := gomega.NewWithT(t)
	c := newCluster().verify("a").verify("b").start("a").pass(time.Minute)
	g.Expect(VerifiedAfter(Abandon(c.status), "a", created)).To(gomega.BeTrue())

	c.Members = []Member{{Name: "a", Created: c.Now}}
	g.Expect(c.pass(0).status.Members).To(gomega.HaveLen(1))
	g.Expect(c.status.Current).To(gomega.BeNil())
	g.Expect(VerifiedAfter(c.status, "a", created)).To(gomega.BeFalse())
}

func TestOverallResult(t *testing.T) {
	for want, c := range map[common.VerificationResult]*cluster{
		common.Unverified: newCluster().verify("a"),
		common.Damaged:    newCluster().verify("b").start("a").finish(common.Damaged).fail("a"),
		common.Verified:   newCluster().verify("b").start("a").finish(common.Damaged).verify("a"),
	} {
		if c.status.Result != want || (c.status.VerifiedAt != nil) != (want == common.Verified) {
			t.Errorf("got %+v, want %s", c.status, want)
		}
	}
}

func TestStoredStatusStaysUnchangedWhileIdle(t *testing.T) {
	g := gomega.NewWithT(t)
	c := newCluster().request(strings.Repeat("x", 100)).verify("b").pass(time.Hour).verify("a").pass(time.Hour)
	stored, err := json.Marshal(c.status)
	g.Expect(err).NotTo(gomega.HaveOccurred())
	var read Status
	g.Expect(json.Unmarshal(stored, &read)).To(gomega.Succeed())

	c.Members[0] = Member{Name: "a", Unavailable: "down"}
	g.Expect(json.Marshal(Sync(read, c.Input))).To(gomega.MatchJSON(stored))
	g.Expect(read.Request).To(gomega.HaveLen(maxToken))
	due, _ := NextDue(read, c.Input)
	g.Expect(due).To(gomega.BeTemporally("==", read.VerifiedAt.Add(day)))
}

func TestProgressRisesInSteps(t *testing.T) {
	s := Progress(newCluster().start("a").status, 20, 100)
	for done, want := range map[int64]int32{5: 20, 29: 20, 30: 30, 250: 100} {
		if got := Progress(s, done, 100).Current.Percent; got != want {
			t.Errorf("%d of 100: got %d, want %d", done, got, want)
		}
	}
}

func TestInterval(t *testing.T) {
	for text, want := range map[string]time.Duration{"": day, "0": 0, "60m": time.Hour} {
		if got := Interval(common.VerificationSpec{Interval: text}, day); got != want {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func TestOverdueAt(t *testing.T) {
	firstDeadline := created.Add(36 * time.Hour)
	secondDeadline := firstDeadline.Add(day + time.Minute)
	inconclusive := newCluster().pass(day).verify("a").fail("b")
	inconclusive.status.Members[1].RetryAt.Time = inconclusive.status.Members[1].VerifiedAt.Add(day)

	for name, test := range map[string]struct {
		*cluster
		exempt []string
		want   time.Time
	}{
		"new members":            {cluster: newCluster(), want: firstDeadline},
		"one member left behind": {cluster: newCluster().pass(day).verify("a"), want: firstDeadline},
		"all verified":           {cluster: newCluster().pass(day).verify("a").verify("b"), want: secondDeadline},
		"failed attempt":         {cluster: newCluster().pass(day).verify("a").fail("b"), want: firstDeadline},
		"retry is running":       {cluster: newCluster().pass(day).verify("a").fail("b").start("b")},
		"passed over":            {cluster: newCluster().pass(day).verify("a").pass(day).start("a"), want: firstDeadline},
		"inconclusive result":    {cluster: inconclusive, want: secondDeadline},
		"slow failure": {
			cluster: newCluster().pass(day).verify("a").start("b").pass(day).finish(common.Unverified),
			want:    created.Add(2*day + time.Minute + firstRetryDelay),
		},
		"retry waits for its turn": {cluster: newCluster().pass(day).fail("a").start("b").pass(day)},
		"retry is passed over": {
			cluster: newCluster().pass(day).verify("a").fail("b").pass(day).start("a"),
			want:    firstDeadline,
		},
		"repeated failure": {cluster: newCluster().pass(2 * day).verify("a").fail("b").fail("b"), want: firstDeadline},
		"second retry is running": {
			cluster: newCluster().pass(day).verify("a").fail("b").fail("b").start("b"),
			want:    firstDeadline,
		},
		"failure after a recovery": {cluster: newCluster().pass(day).fail("b").verify("b").verify("a").fail("b").start("b")},
		"exempt member": {
			cluster: newCluster().pass(day).verify("a"),
			exempt:  []string{"b"},
			want:    secondDeadline,
		},
		"all exempt":      {cluster: newCluster(), exempt: []string{"a", "b"}},
		"still running":   {cluster: newCluster().pass(day).start("a").pass(9 * day)},
		"on request only": {cluster: newCluster().unschedule()},
	} {
		if got := OverdueAt(test.status, test.Interval, test.exempt...); !got.Equal(test.want) {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}
