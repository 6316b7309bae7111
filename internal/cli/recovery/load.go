package recovery

import (
	"errors"
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/cli/input"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
)

// Load sets the manifests, or returns an error that names every bad document. A recovery cannot leave one out, because
// the manifests decide which identities and data are restored.
func (r *Recovery) Load(documents []input.Document) (err error) {
	r.places = map[*unstructured.Unstructured]string{}
	for i, document := range documents {
		r.places[document.Object] = document.Place()
		if document.Err == nil {
			documents[i].Err = r.checkDocument(document.Object)
		}
	}

	r.Manifests, err = input.Objects(documents)
	return err
}

// checkDocument finds the mistakes that would otherwise stop the recovery halfway.
func (r *Recovery) checkDocument(manifest *unstructured.Unstructured) error {
	stage := stageOf(manifest)
	isApplied := stage != finished && (stage != applications || !r.Rehearsal)
	if isApplied && manifest.GetName() == "" {
		return errors.New("metadata.name is required, because an apply cannot use generateName")
	}

	kind := manifest.GroupVersionKind()
	isConverted := kind == garagev1beta1.GroupVersion.WithKind(v1beta2.KindGarageCluster)
	if !kube.OwnsGroup(kind.Group) || isConverted {
		return nil
	}

	typed, err := kube.Scheme.New(kind)
	if err != nil {
		return fmt.Errorf("%s has no such kind", kind.GroupVersion())
	}
	return input.CheckTypes(manifest, typed)
}
