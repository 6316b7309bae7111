package plan

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	rookcontroller "github.com/holdfast-dev/holdfast/internal/rook/controller"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

// PlanOSD returns the prediction for replacing the OSD with a name such as "osd.5".
func (p Planner) PlanOSD(ctx context.Context, name string, degraded bool) (Object, error) {
	id, err := strconv.Atoi(strings.TrimPrefix(name, "osd."))
	if err != nil || name != ceph.Name(id) {
		return Object{}, fmt.Errorf("%q is not the name of an OSD, such as osd.5; for a manifest, use -f", name)
	}

	d := &appsv1.Deployment{}
	key := client.ObjectKey{Namespace: p.Session.Namespace, Name: rookapi.DeploymentName(id)}
	if err := p.Session.Get(ctx, key, d); err != nil {
		return Object{}, fmt.Errorf("reading %s in namespace %s: %w", name, key.Namespace, err)
	}

	metav1.SetMetaDataAnnotation(&d.ObjectMeta, rookapi.AnnotationReplace, rookapi.Confirmation(id))
	if degraded {
		d.Annotations[rookapi.AnnotationAcceptDegraded] = rookapi.Consent(d, rookapi.AnnotationAcceptDegraded).Token
	}

	steps, err := p.Preview(ctx, d)
	return Object{Kind: "OSD", Namespace: key.Namespace, Name: name, Steps: steps}, err
}

func (p Planner) previewOSD(ctx context.Context, c *kube.DryRun, d *appsv1.Deployment) (preview.Steps, error) {
	toolbox, err := p.Session.Toolbox(ctx, d.Namespace)
	if err != nil {
		return nil, err
	}
	return rookcontroller.Preview(ctx, c, toolbox, d)
}
