package operate

import (
	"errors"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/cli/status"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
)

func TestVerifySucceedsOnlyWithNewEvidence(t *testing.T) {
	type member = common.MemberVerification
	finished := member{StartedAt: new(metav1.Unix(2, 0))}
	for name, test := range map[string]struct {
		annotation, accepted string
		member               member
		result               common.VerificationResult
		waits                common.Waits
		done                 bool
		err                  error
	}{
		"verified":     {annotation: "new", accepted: "new", member: finished, result: common.Verified, done: true},
		"not accepted": {annotation: "new", accepted: "old", member: finished, result: common.Verified, done: false},
		"pending":      {annotation: "new", accepted: "new", member: member{}, result: common.Verified, done: false},
		"unavailable": {
			annotation: "new",
			accepted:   "new",
			member:     member{Unavailable: "down"},
			result:     common.Verified,
			done:       false,
			err:        ErrUnverified,
		},
		"damaged": {
			annotation: "new",
			accepted:   "new",
			member:     finished,
			result:     common.Damaged,
			done:       false,
			err:        ErrDamaged,
		},
		"damaged, while the other replicas are scanned": {
			annotation: "new",
			accepted:   "new",
			member:     finished,
			result:     common.Damaged,
			waits:      common.Waits{{Gate: damage.GateExamined.Name}},
			done:       false,
		},
		"inconclusive": {
			annotation: "new",
			accepted:   "new",
			member:     finished,
			result:     common.Unverified,
			done:       false,
			err:        ErrUnverified,
		},
		"cancelled": {annotation: "", member: finished, result: common.Verified, done: false, err: ErrUnverified},
	} {
		c := &status.Cluster{Object: &metav1.PartialObjectMetadata{}, Verification: &status.Verification{}}
		c.Waits = test.waits
		c.Object.SetAnnotations(map[string]string{common.AnnotationVerify: test.annotation})
		c.Verification.VerificationStatus = common.VerificationStatus{
			Request: test.accepted, RequestedAt: new(metav1.Unix(1, 0)), Result: test.result, Members: []member{test.member},
		}

		if done, err := isVerified(c, "new"); done != test.done || !errors.Is(err, test.err) {
			t.Errorf("%s: got %t and %v, want %t and %v", name, done, err, test.done, test.err)
		}
	}
}
