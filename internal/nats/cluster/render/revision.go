package render

import (
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// digestLength is the number of hexadecimal digits of a digest in an annotation.
const digestLength = 10

// revisionOf hashes the configuration, StatefulSet specs and certificates of all servers into one rollout target. It
// excludes PVC templates, which a restart cannot change.
func revisionOf(p plan, servers []Server) string {
	type part struct {
		Config string
		Spec   appsv1.StatefulSetSpec
	}

	parts := make([]part, 0, len(servers))
	for _, server := range servers {
		spec := *server.StatefulSet.Spec.DeepCopy()
		spec.VolumeClaimTemplates = nil
		parts = append(parts, part{Config: string(server.Config), Spec: spec})
	}

	var certificates []string
	for _, certificate := range []*Certificate{p.clientTLS, p.routesTLS} {
		if certificate != nil {
			certificates = append(certificates, certificate.SecretName, certificate.Digest)
		}
	}

	content := []any{parts, certificates}
	if p.hasSecretPresets { // they are not in the servers' ConfigMaps, so only a new revision makes them reload
		content = append(content, SystemUsers{}.Entries())
	}
	return digest.Of(content)[:digestLength]
}

// stamp annotates the server's objects with the revision.
func stamp(server *Server, revision string) {
	set := server.StatefulSet
	objects := []*metav1.ObjectMeta{&set.ObjectMeta, &set.Spec.Template.ObjectMeta, &server.ConfigMap.ObjectMeta}
	for _, object := range objects {
		object.Annotations = podspec.Overlay(object.Annotations,
			map[string]string{v1beta1.AnnotationConfigRevision: revision})
	}
}
