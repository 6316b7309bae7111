package operate

import (
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/cli/status"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/verification"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
)

var (
	// ErrDamaged marks a verification that found damage.
	ErrDamaged = errors.New("data is damaged")
	// ErrDiffers marks a verification that found an unexplained difference between replicas.
	ErrDiffers = errors.New("a replica may lack messages")
	// ErrUnverified marks a verification that ended without an answer for some data.
	ErrUnverified = errors.New("not all data was verified")
)

// Verify returns the request to verify the data of every member.
func Verify(cluster *status.Cluster, o Options) (*Request, error) {
	if cluster.Verification == nil {
		return nil, fmt.Errorf("%w: %s stores no data that Holdfast can verify", ErrRefused, cluster.Ref())
	}
	if o.Cancel {
		return cancelVerification(cluster)
	}

	token := time.Now().UTC().Format(time.RFC3339Nano)
	r := &Request{
		Cluster:      cluster,
		Title:        "Verify all members",
		Confirmation: Yes,
		Effect:       cluster.Verification.Effect,
		Outcome:      "Every member is verified.",
		Done:         func(c *status.Cluster) (bool, error) { return isVerified(c, token) },
		Progress:     verificationProgress,
	}
	return r.setAnnotationPatch(cluster.Object, fields{common.AnnotationVerify: token}), nil
}

func cancelVerification(cluster *status.Cluster) (*Request, error) {
	if cluster.Object.GetAnnotations()[common.AnnotationVerify] == "" {
		return nil, nothingToCancel(cluster, cluster.Name)
	}

	r := &Request{
		Cluster:      cluster,
		Title:        "Cancel the verification",
		Confirmation: NoConfirmation,
		Outcome:      "The request is cancelled. Finished members keep their results.",
		Done: func(c *status.Cluster) (bool, error) {
			return c.Verification == nil || c.Verification.Request == "", nil
		},
	}
	return r.setAnnotationPatch(cluster.Object, fields{common.AnnotationVerify: nil}), nil
}

// isVerified reports whether the request found every member intact. It returns an error for any other end.
func isVerified(c *status.Cluster, token string) (bool, error) {
	v := c.Verification
	if v == nil || c.Object.GetAnnotations()[common.AnnotationVerify] != token {
		return false, fmt.Errorf("%w: the request was cancelled or replaced", ErrUnverified)
	}

	skipped := skippedMembers(v)
	switch {
	case v.Request != token, len(verification.Pending(v.VerificationStatus)) > len(skipped):
		return false, nil
	case v.Result == common.Damaged && len(examinations(c)) > 0: // a repair would be refused until they end
		return false, nil
	case v.Result == common.Damaged:
		return false, fmt.Errorf("%w: %s", ErrDamaged, v.Summary())
	case v.Result == common.Differs:
		return false, fmt.Errorf("%w: %s", ErrDiffers, v.Summary())
	case len(skipped) > 0:
		return false, fmt.Errorf("%w, and the request stays open: %s", ErrUnverified, msgfmt.Clauses(skipped))
	case v.Result != common.Verified:
		return false, fmt.Errorf("%w: %s", ErrUnverified, v.Summary())
	}
	return true, nil
}

// examinations returns the waits for the scans that find the intact replicas of a damaged stream.
func examinations(c *status.Cluster) common.Waits {
	return lists.Filter(c.Waits, func(w common.Wait) bool { return w.Gate == damage.GateExamined.Name && !w.NeedsUser })
}

// skippedMembers describes the members that the request cannot verify now.
func skippedMembers(v *status.Verification) []string {
	skipped := lists.Filter(verification.Pending(v.VerificationStatus), func(m common.MemberVerification) bool {
		return m.Unavailable != ""
	})
	return lists.Map(skipped, func(m common.MemberVerification) string {
		return msgfmt.Because(m.Name+" is unavailable", m.Unavailable)
	})
}

func verificationProgress(c *status.Cluster) []status.Operation {
	v := c.Verification
	if v == nil || v.Current == nil || v.Request != c.Object.GetAnnotations()[common.AnnotationVerify] {
		return nil
	}

	all := lists.Map(skippedMembers(v), func(cause string) status.Operation {
		return status.Operation{Name: "Skipped", Step: cause}
	})
	return append(all, status.Operation{
		Name:  "Verification",
		Step:  v.Step(),
		Done:  len(v.Members) - len(verification.Pending(v.VerificationStatus)),
		Total: len(v.Members),
	})
}
