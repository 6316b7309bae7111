package access

import (
	"fmt"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/streamscan"
)

func TestRemediesKeepTheBestReplica(t *testing.T) {
	a := []string{"a"}
	both := []string{"a", "b"}
	damaged := streamscan.Result{Verdict: streamscan.Damaged, Suspects: a}
	doubted := streamscan.Result{Verdict: streamscan.Unverifiable, Preferred: a}

	for name, tc := range map[string]struct {
		result         streamscan.Result
		members        []string
		leader, advice string
		offersOverride bool
	}{
		"damaged leader": {
			result:         damaged,
			members:        both,
			leader:         "a",
			advice:         "NatsCluster repair",
			offersOverride: false,
		},
		"damaged follower": {
			result:         damaged,
			members:        both,
			leader:         "b",
			advice:         "NatsCluster repair",
			offersOverride: true,
		},
		"damaged single": {result: damaged, members: a, leader: "a", advice: "only replica", offersOverride: true},
		"different holes": {
			result:         streamscan.Result{Verdict: streamscan.Damaged},
			members:        both,
			leader:         "a",
			advice:         "merge",
			offersOverride: true,
		},
		"doubted leader":   {result: doubted, members: both, leader: "b", advice: "--preferred a", offersOverride: true},
		"doubted follower": {result: doubted, members: both, leader: "a", offersOverride: false},
		"expired": {
			result:         streamscan.Result{Verdict: streamscan.Unverifiable, IsExpired: true},
			members:        a,
			leader:         "a",
			advice:         "skip",
			offersOverride: true,
		},
	} {
		r := Removal{Leader: tc.leader, Requester: &v1beta1.NatsClusterEvacuation{}}
		r.Stream.Members = tc.members
		w, _ := r.decide(func() streamscan.Result { return tc.result }, nil)

		got := fmt.Sprint(w.Remedies)
		offersOverride := strings.Contains(got, natsv1beta1.AnnotationAcceptUnverifiedReplicas)
		if w.Blocks() != (tc.advice != "") {
			t.Errorf("%s: w.Blocks() = %t, want %t; w = %+v", name, w.Blocks(), tc.advice != "", w)
		}
		if !strings.Contains(got, tc.advice) {
			t.Errorf("%s: got %q, want it to contain %q", name, got, tc.advice)
		}
		if offersOverride != tc.offersOverride {
			t.Errorf("%s: offersOverride = %t, want %t", name, offersOverride, tc.offersOverride)
		}
	}
}

func TestRemovalNeedsTheBestPossibleCheck(t *testing.T) {
	forced := func(uid types.UID, token string) metav1.ObjectMeta {
		annotations := map[string]string{natsv1beta1.AnnotationAcceptUnverifiedReplicas: token}
		return metav1.ObjectMeta{UID: uid, Generation: 2, Annotations: annotations}
	}

	owner := func(token string) func(*Removal) {
		return func(r *Removal) {
			r.Requester = &v1beta1.NatsStream{ObjectMeta: forced("s", token)}
			r.Owner = new(managed.View(r.Requester))
		}
	}

	evacuation := func(token string) func(*Removal) {
		return func(r *Removal) { r.Requester = &v1beta1.NatsClusterEvacuation{ObjectMeta: forced("e", token)} }
	}
	single := func(r *Removal) {
		owner("")(r)
		r.Stream.Members = r.Stream.Members[:1]
	}

	var open wait.Gate
	for name, tc := range map[string]struct {
		change  func(*Removal)
		verdict streamscan.Verdict
		want    wait.Gate
	}{
		"verified":                  {change: owner(""), verdict: streamscan.Verified, want: open},
		"pending":                   {change: owner(""), verdict: streamscan.Pending, want: gateScanTurn},
		"damaged":                   {change: owner(""), verdict: streamscan.Damaged, want: GateIntact},
		"failed":                    {change: owner(""), verdict: streamscan.Failed, want: gateChecked},
		"unverifiable":              {change: owner(""), verdict: streamscan.Unverifiable, want: gateRead},
		"failed, one replica":       {change: single, verdict: streamscan.Failed, want: gateChecked},
		"unverifiable, one replica": {change: single, verdict: streamscan.Unverifiable, want: open},
		"failed, no owner":          {change: evacuation(""), verdict: streamscan.Failed, want: gateChecked},
		"unverifiable, no owner":    {change: evacuation(""), verdict: streamscan.Unverifiable, want: open},
		"balancer, no owner":        {change: func(*Removal) {}, verdict: streamscan.Damaged, want: GateIntact},
		"forced":                    {change: owner("s:2"), verdict: streamscan.Damaged, want: open},
		"forced earlier":            {change: owner("s:1"), verdict: streamscan.Damaged, want: GateIntact},
		"forced for an edit": {
			change: func(r *Removal) {
				owner("s:2")(r)
				evacuation("")(r)
			},
			verdict: streamscan.Pending,
			want:    gateScanTurn,
		},
		"forced for all":         {change: evacuation("e"), verdict: streamscan.Pending, want: open},
		"forced for this stream": {change: evacuation("e:noon"), verdict: streamscan.Pending, want: open},
		"forced for another":     {change: evacuation("e:dawn"), verdict: streamscan.Pending, want: gateScanTurn},
	} {
		r := Removal{Stream: streamscan.Stream{Created: "noon", Members: []string{"a", "b"}}}
		tc.change(&r)
		scan := func() streamscan.Result { return streamscan.Result{Verdict: tc.verdict, Cause: "x"} }
		w, unverified := r.decide(scan, func() wait.Wait { return gateRead.Closed("reading") })

		if w.Gate != tc.want || (unverified == "") != (tc.verdict == streamscan.Verified) {
			t.Errorf("%s: got %+v, %q", name, w, unverified)
		}
		if w.Blocks() != (len(w.Remedies) > 0) {
			t.Errorf("%s: w.Blocks() = %t, want %t; w = %+v", name, w.Blocks(), len(w.Remedies) > 0, w)
		}
		if got := IsChecking(w); got != (tc.want == gateScanTurn || tc.want == gateRead) {
			t.Errorf("%s: IsChecking(w) = %t, want %t; w = %+v", name, got, tc.want == gateScanTurn || tc.want == gateRead, w)
		}
	}
}
