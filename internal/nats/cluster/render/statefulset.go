package render

import (
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

func configMap(p plan, server string, config []byte) *corev1.ConfigMap {
	// A reload applies certificates together with the configuration, so the ConfigMap records them.
	certificates := certificateAnnotations(p)
	if p.routesTLS != nil {
		certificates[v1beta1.AnnotationRouteAuthorities] = p.routesTLS.Authorities
		certificates[v1beta1.AnnotationRouteCertificateEnds] = p.routesTLS.NotAfter.UTC().Format(time.RFC3339)
	}
	if p.clientTLS != nil {
		certificates[v1beta1.AnnotationClientCertificateEnds] = p.clientTLS.NotAfter.UTC().Format(time.RFC3339)
	}

	for name, certificate := range p.listenerTLS {
		certificates[ExpiryAnnotation(name)] = certificate.NotAfter.UTC().Format(time.RFC3339)
	}

	if p.remotes != "" {
		certificates[v1beta1.AnnotationLeafRemotes] = p.remotes
	}

	files := podspec.Overlay(p.files, map[string]string{ConfigKey: string(config)})
	if p.leafLogins {
		files[leafKey] = leafConfig(`include "../..`+p.settingsFile()+`"`, p.sections)
	}

	return &corev1.ConfigMap{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "ConfigMap"},
		ObjectMeta: metav1.ObjectMeta{
			Name:        configMapName(server),
			Namespace:   p.cluster.Namespace,
			Labels:      serverLabels(p.cluster.Name, server),
			Annotations: certificates,
		},
		Data: files,
	}
}

// statefulSet returns the StatefulSet of one server. One StatefulSet per server lets the controller restart or remove
// each server independently (ADR 0002). With OnDelete, a template edit by another client cannot bypass the gates.
func statefulSet(p plan, server string) (*appsv1.StatefulSet, error) {
	base := podSpec(p, server)
	spec, err := mergePod(base, p.cluster.Spec.PodTemplate.Spec)
	if err != nil {
		return nil, err
	}

	allowAnyUser(&spec, base.Volumes)
	podspec.SelectMembers(&spec, selectServers(p.cluster.Name))
	labels := serverLabels(p.cluster.Name, server)
	extra := p.cluster.Spec.PodTemplate.Metadata
	set := &appsv1.StatefulSet{
		TypeMeta: metav1.TypeMeta{APIVersion: "apps/v1", Kind: "StatefulSet"},
		ObjectMeta: metav1.ObjectMeta{
			Name:      server,
			Namespace: p.cluster.Namespace,
			Labels:    labels,
		},
		Spec: appsv1.StatefulSetSpec{
			Replicas:            ptr.To[int32](1),
			ServiceName:         headlessName(p.cluster),
			PodManagementPolicy: appsv1.ParallelPodManagement,
			UpdateStrategy:      appsv1.StatefulSetUpdateStrategy{Type: appsv1.OnDeleteStatefulSetStrategyType},
			Selector:            &metav1.LabelSelector{MatchLabels: selectServer(p.cluster.Name, server)},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{
					Labels:      podspec.Overlay(extra.Labels, labels),
					Annotations: podspec.Overlay(extra.Annotations, certificateAnnotations(p)),
				},
				Spec: spec,
			},
		},
	}

	p.runtime.ApplyTo(&set.Spec.Template)
	if len(p.preloads) > 0 { // servers read them only at startup
		metav1.SetMetaDataAnnotation(&set.Spec.Template.ObjectMeta, v1beta1.AnnotationPreloads,
			digest.Of(p.preloads)[:digestLength])
	}
	if key := p.keys.Fingerprints().Current; key != "" {
		metav1.SetMetaDataAnnotation(&set.Spec.Template.ObjectMeta, v1beta1.AnnotationEncryptionKey, key)
	}
	if p.callout != "" {
		metav1.SetMetaDataAnnotation(&set.Spec.Template.ObjectMeta, v1beta1.AnnotationAuthCallout, p.callout)
	}
	if p.accounts != "" {
		metav1.SetMetaDataAnnotation(&set.Spec.Template.ObjectMeta, v1beta1.AnnotationStaticAuth, p.accounts)
	}

	if p.hasPredecessor(server) {
		metav1.SetMetaDataAnnotation(&set.Spec.Template.ObjectMeta, v1beta1.AnnotationPredecessor, server)
	}
	if p.systemUser != "" { // a server that lacks the user cannot be asked to reload it
		metav1.SetMetaDataAnnotation(&set.Spec.Template.ObjectMeta, v1beta1.AnnotationSystemUser, p.systemUser)
	}
	if p.pvc() != nil {
		set.Spec.VolumeClaimTemplates = []corev1.PersistentVolumeClaim{pvcTemplate(p, server)}
	}
	return set, nil
}

// certificateAnnotations returns the certificate digests, which record what a Pod started with. Package certificates
// uses them to wait until every Pod trusts a new CA.
func certificateAnnotations(p plan) map[string]string {
	out := map[string]string{}
	if p.routesTLS != nil {
		out[v1beta1.AnnotationRouteCertificate] = p.routesTLS.Digest
		if p.routesTLS.SecretName == MountedSecretName(p.cluster.Name, Routes) {
			out[v1beta1.AnnotationRouteTrust] = p.routesTLS.Authorities
		}
	}

	if p.clientTLS != nil {
		out[v1beta1.AnnotationClientCertificate] = p.clientTLS.Digest
	}

	for name, certificate := range p.listenerTLS {
		out[CertificateAnnotation(name)] = certificate.Digest
	}
	return out
}

func pvcTemplate(p plan, server string) corev1.PersistentVolumeClaim {
	template := p.pvc()
	spec := *template.Spec.DeepCopy()
	if len(spec.AccessModes) == 0 {
		spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
	}

	own := map[string]string{}
	if !p.clustered() {
		own[v1beta1.AnnotationStandalone] = "true"
	}
	if account := p.systemAccount(); account != "" {
		own[v1beta1.AnnotationSystemAccount] = account
	}

	return corev1.PersistentVolumeClaim{
		ObjectMeta: metav1.ObjectMeta{
			Name:        volumeData,
			Labels:      podspec.Overlay(PVCLabels(template.Metadata.Labels), selectServer(p.cluster.Name, server)),
			Annotations: podspec.Overlay(template.Metadata.Annotations, own),
		},
		Spec: spec,
	}
}
