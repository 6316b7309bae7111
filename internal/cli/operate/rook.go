package operate

import (
	"errors"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/holdfast-dev/holdfast/internal/cli/status"
	"github.com/holdfast-dev/holdfast/internal/rook/replace"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

func (r *Request) replaceOSD(name string, d *appsv1.Deployment, o Options) (*Request, error) {
	if o.Lost {
		return nil, fmt.Errorf("%w: an OSD is destroyed only once Ceph no longer needs its data; omit --lost", ErrRefused)
	}
	r.Done = func(c *status.Cluster) (bool, error) {
		member := c.Member(name)
		if member == nil {
			return false, fmt.Errorf("the Deployment of %s was deleted", name)
		}
		return osdOutcome(member, o.Cancel)
	}
	if o.Cancel {
		r.Effect = "The controller starts the OSD and marks it in again, if it had changed that."
		done, err := r.Done(r.Cluster)
		if done {
			return nil, nothingToCancel(name)
		}
		return r.annotating(d, fields{rookapi.AnnotationReplace: nil}), err
	}
	r.Confirmation = name
	r.Effect = "Ceph moves the data to the other OSDs, which can take days. Do not insert the new disk before that ends."
	r.Danger = "The OSD is destroyed once Ceph reports that this is safe. You can cancel only until then."
	r.Outcome = "Swap the disk now. The controller then creates " + name + " on the new disk."
	id, _ := rookapi.IDOf(d)
	return r.annotating(d, fields{rookapi.AnnotationReplace: rookapi.Confirmation(id)}), nil
}

// osdOutcome reports whether the disk can be swapped or, after a cancellation, whether the request is gone.
func osdOutcome(member *status.Member, cancelled bool) (bool, error) {
	d := member.Object.(*appsv1.Deployment)
	switch osd := rookapi.Describe(d); {
	case cancelled && (osd.ReadyForSwap || member.Activity == replace.ReasonCancelRefused):
		return false, fmt.Errorf("%w: %s is already destroyed", ErrRefused, member.Name)
	case cancelled:
		return !rookapi.HasRequest(d), nil
	case member.Activity == replace.ReasonRejected:
		return false, fmt.Errorf("%w: the controller rejected the request; withdraw it with --cancel", ErrRefused)
	case !rookapi.HasRequest(d):
		return false, errors.New("the request was withdrawn")
	default:
		return osd.ReadyForSwap, nil
	}
}
