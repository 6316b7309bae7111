// Package rookfixture provides stand-ins for Rook's objects, for tests that run without the Rook operator.
package rookfixture

import (
	"bytes"
	_ "embed" // for go:embed
	"text/template"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/runtime"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

var (
	//go:embed crd.yaml
	crd []byte
	//go:embed osd.yaml.tpl
	osd string
)

// CRD returns a CephCluster CRD that accepts any content.
func CRD() *unstructured.Unstructured {
	object := &unstructured.Unstructured{}
	runtime.Must(yaml.Unmarshal(crd, object))
	return object
}

// An OSD holds the values that differ between OSD Deployments.
type OSD struct {
	ID                                            int
	Namespace, Node, Image, UUID, BlockPath, Mode string
	// DBPath is the volume on a metadata device. All other fields are required.
	DBPath string
}

// Deployment returns the OSD's Deployment, owned by the CephCluster.
func (o OSD) Deployment(cluster metav1.Object) *appsv1.Deployment {
	var manifest bytes.Buffer
	runtime.Must(template.Must(template.New("osd").Parse(osd)).Execute(&manifest, o))
	d := &appsv1.Deployment{}
	runtime.Must(yaml.UnmarshalStrict(manifest.Bytes(), d))
	d.Namespace = o.Namespace
	d.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(cluster, rookapi.ClusterKind)}
	return d
}
