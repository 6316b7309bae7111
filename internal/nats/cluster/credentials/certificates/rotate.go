package certificates

import (
	"bytes"
	"crypto/x509"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// keyPreviousCA is the key of the gateway copy with the CAs that other members may still use. It is not mounted.
const keyPreviousCA = "previous-ca.crt"

var (
	// gateTrusted waits for the rolling restart that makes every server trust a new route CA.
	gateTrusted = wait.Gate{Name: "NewCATrusted", Patience: wait.Delegated, Reason: v1beta1.ReasonTrustingNewCA}
	// gateRetired waits for the reload or restart that makes every server present its new route certificate.
	gateRetired = wait.Gate{Name: "OldCARetired", Patience: wait.Delegated, Reason: v1beta1.ReasonRetiringOldCA}
	// gateConfirmed waits for confirmation that the other members are ready for the next phase of a gateway CA change.
	gateConfirmed = wait.Gate{Name: "GatewayCAConfirmed", Reason: v1beta1.ReasonAwaitingConfirmation}
)

// A rotation decides the next content of a copy. Its methods return that content and, while the copy differs from the
// source, the explanation.
type rotation struct {
	snap observe.Snapshot
	// source is the usable Secret that the spec names. current is the copy, or nil if there is none.
	source, current *corev1.Secret
	now             time.Time
}

// routes keeps every certificate that a server may present valid for the CAs that any server may have loaded.
func (r rotation) routes() (map[string][]byte, wait.Wait) {
	if !r.mounted() {
		return files(r.source, r.source.Data[render.KeyCA]), wait.Wait{}
	}

	trusted := rootsOf(r.current.Data[render.KeyCA])
	previous := r.previous(render.KeyCA)
	// The anchors are the CAs that every server is known to trust. An expired certificate has no anchors, so
	// the source replaces it at once.
	anchors := anchorsOf(r.current, trusted, r.now)
	if len(anchors) > 0 && r.allTrust() {
		anchors = trusted
	}
	if len(anchors) > 0 && len(anchorsOf(r.source, anchors, r.now)) == 0 {
		return files(r.current, r.bundle(previous)), gateTrusted.Closedf(
			"Secret %s has a new route CA. The servers restart to trust it, and keep their certificate, which expires on "+
				"%s, until all of them have", r.source.Name, r.expiryDate())
	}

	if len(previous) == 0 || r.allPresentRouteSource() {
		return files(r.source, r.source.Data[render.KeyCA]), wait.Wait{}
	}

	return files(r.source, r.bundle(previous)), gateRetired.Closedf(
		"The servers trust a route CA that is no longer in Secret %s. They restart without it once all of them present "+
			"the certificate in that Secret", r.source.Name)
}

// allPresentRouteSource reports whether the copy has the source's route certificate, and every server presents it.
func (r rotation) allPresentRouteSource() bool {
	return bytes.Equal(r.current.Data[corev1.TLSCertKey], r.source.Data[corev1.TLSCertKey]) && r.allPresentRoutes()
}

// allPresentRoutes reports whether every server presents the route certificate in r.current.
func (r rotation) allPresentRoutes() bool {
	reported := func(process settled.ServerFacts) time.Time { return process.RouteCertNotAfter }
	return r.allPresent(v1beta1.AnnotationRouteCertificate, routesCertificate(r.current), reported)
}

// gateway handles a source that no longer trusts the CA of the mounted certificate. The other members may not know the
// new CA yet, and the controller cannot observe that. Every other change is copied at once.
func (r rotation) gateway() (map[string][]byte, wait.Wait) {
	cluster := r.snap.Cluster
	hash := authoritiesOf(r.source)
	present := consent.Consent{On: cluster, Key: v1beta1.AnnotationGatewayCA, Token: "present:" + hash}
	only := consent.Consent{On: cluster, Key: v1beta1.AnnotationGatewayCA, Token: "only:" + hash}
	if !r.mounted() || r.snap.NeverReady() || only.Given() {
		return files(r.source, r.source.Data[render.KeyCA]), wait.Wait{}
	}

	trusted := rootsOf(r.current.Data[render.KeyCA])
	replaced := r.notInSource(anchorsOf(r.current, trusted, r.now))
	previous := distinct(append(r.previous(keyPreviousCA), replaced...))
	if len(previous) == 0 {
		return files(r.source, r.source.Data[render.KeyCA]), wait.Wait{}
	}

	from := r.source
	w := gateConfirmed.Closed("The servers present the new gateway certificate and still trust the old CA").With(
		only.Remedy("Once every member reports this and is up to date, drop the old CA"))
	if len(replaced) > 0 && !present.Given() && !r.nearlyExpired() {
		from = r.current
		w = gateConfirmed.Closedf("Secret %s has a new gateway CA. The servers trust both CAs and keep "+
			"their certificate, which expires on %s", r.source.Name, r.expiryDate()).With(
			present.Remedy("Once every member trusts the new CA and is up to date, present the new certificate"))
	}

	data := files(from, r.bundle(previous))
	data[keyPreviousCA] = encodeAll(previous...)
	return data, w
}

// clientCAs keeps the CAs that the controller needs to reach servers that have not loaded the source yet.
func (r rotation) clientCAs() (map[string][]byte, wait.Wait) {
	var previous []*x509.Certificate
	reported := func(process settled.ServerFacts) time.Time { return process.ClientCertNotAfter }
	if r.current != nil && !r.allPresent(v1beta1.AnnotationClientCertificate, clientCertificate(r.source), reported) {
		previous = r.previous(render.KeyCA)
	}
	return map[string][]byte{render.KeyCA: r.bundle(previous)}, wait.Wait{}
}

// all reports whether the servers are known, and each that may be running has a Pod, responds and passes check.
func (r rotation) all(check func(observe.Server) bool) bool {
	servers, known := r.snap.Servers.Get()
	return known && !slices.ContainsFunc(servers.Running(), func(s observe.Server) bool {
		_, answers := r.snap.Settled.Servers[s.Name]
		return s.Pod == nil || !answers || !check(s)
	})
}

// mounted reports whether a server may use the copy, or the source until its next restart.
func (r rotation) mounted() bool {
	if r.current == nil {
		return false
	}

	servers, known := r.snap.Servers.Get()
	if !known {
		return true
	}

	mounts := func(pod corev1.PodSpec) bool {
		return slices.ContainsFunc(pod.Volumes, func(v corev1.Volume) bool {
			return v.Secret != nil && (v.Secret.SecretName == r.current.Name || v.Secret.SecretName == r.source.Name)
		})
	}
	return slices.ContainsFunc(servers, func(s observe.Server) bool {
		inPod := s.Pod != nil && mounts(s.Pod.Spec)
		inTemplate := s.StatefulSet != nil && mounts(s.StatefulSet.Spec.Template.Spec)
		return inPod || inTemplate
	})
}

// allTrust reports whether every server started with the CAs of the copy.
func (r rotation) allTrust() bool {
	hash := authoritiesOf(r.current)
	return r.all(func(s observe.Server) bool { return s.Pod.Annotations[v1beta1.AnnotationRouteTrust] == hash })
}

// allPresent reports whether every server started with the certificate or has reloaded it. The reported expiry time
// alone proves nothing, but package reload requests a reload only if it differs from the previous one.
func (r rotation) allPresent(
	annotation string, certificate *render.Certificate, reported func(settled.ServerFacts) time.Time,
) bool {
	return r.all(func(s observe.Server) bool {
		if s.Pod.Annotations[annotation] == certificate.Digest {
			return true
		}
		if s.ConfigMap == nil || s.ConfigMap.Annotations[annotation] != certificate.Digest {
			return false
		}

		process := r.snap.Settled.Servers[s.Name]
		byReload := s.ConfigMap.Annotations[v1beta1.AnnotationConfigApply] == string(v1beta1.ApplyReload)
		hasRevision := s.ConfigMap.Annotations[v1beta1.AnnotationConfigRevision] == process.ConfigRevision
		return byReload && hasRevision && reported(process).Equal(certificate.NotAfter)
	})
}

// previous returns the unexpired CAs under the copy's key that the source lacks.
func (r rotation) previous(key string) []*x509.Certificate {
	return r.notInSource(rootsOf(r.current.Data[key]))
}

// notInSource returns the unexpired roots that the source lacks. It modifies roots.
func (r rotation) notInSource(roots []*x509.Certificate) []*x509.Certificate {
	wanted := rootsOf(r.source.Data[render.KeyCA])
	return slices.DeleteFunc(roots, func(root *x509.Certificate) bool {
		return r.now.After(root.NotAfter) || slices.ContainsFunc(wanted, func(other *x509.Certificate) bool {
			return bytes.Equal(root.RawSubject, other.RawSubject) &&
				bytes.Equal(root.RawSubjectPublicKeyInfo, other.RawSubjectPublicKeyInfo)
		})
	})
}

// bundle returns the source's ca.crt with the previous CAs.
func (r rotation) bundle(previous []*x509.Certificate) []byte {
	if len(previous) == 0 {
		return r.source.Data[render.KeyCA]
	}
	roots := append(rootsOf(r.source.Data[render.KeyCA]), previous...)
	return encodeAll(distinct(roots)...)
}

// distinct sorts the certificates, so that their order cannot cause a restart, and removes duplicates.
func distinct(roots []*x509.Certificate) []*x509.Certificate {
	slices.SortFunc(roots, func(a, b *x509.Certificate) int { return bytes.Compare(a.Raw, b.Raw) })
	return slices.CompactFunc(roots, (*x509.Certificate).Equal)
}

// anchorsOf returns the roots against which the Secret's certificate verifies.
func anchorsOf(secret *corev1.Secret, roots []*x509.Certificate, now time.Time) []*x509.Certificate {
	var anchors []*x509.Certificate
	for _, chain := range chainsOf(secret, roots, now) {
		anchors = append(anchors, chain[len(chain)-1])
	}
	return anchors
}

func chainsOf(secret *corev1.Secret, roots []*x509.Certificate, now time.Time) [][]*x509.Certificate {
	pair, problem := pairOf(secret)
	if problem != "" {
		return nil
	}

	chains, _ := pair.leaf.Verify(x509.VerifyOptions{ // an error leaves no chain
		Roots:         pool(roots),
		Intermediates: pair.intermediates,
		CurrentTime:   now,
		KeyUsages:     []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	})
	return chains
}

// files returns the key pair of from together with a CA bundle.
func files(from *corev1.Secret, bundle []byte) map[string][]byte {
	return map[string][]byte{
		corev1.TLSCertKey:       from.Data[corev1.TLSCertKey],
		corev1.TLSPrivateKeyKey: from.Data[corev1.TLSPrivateKeyKey],
		render.KeyCA:            bundle,
	}
}

// expiry returns when the copy's certificate stops verifying. A certificate can outlive the CA that issued it.
func (r rotation) expiry() time.Time {
	var last time.Time
	for _, chain := range chainsOf(r.current, rootsOf(r.current.Data[render.KeyCA]), r.now) {
		first := slices.MinFunc(chain, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
		if first.NotAfter.After(last) {
			last = first.NotAfter
		}
	}
	return last
}

// nearlyExpired reports whether at most a tenth of the copy's lifetime remains. No member of the
// supercluster accepts an expired certificate.
func (r rotation) nearlyExpired() bool {
	pair, problem := pairOf(r.current)
	if problem != "" {
		return true
	}
	end := r.expiry()
	lifetime := end.Sub(pair.leaf.NotBefore)
	return end.Sub(r.now) <= lifetime/10
}

func (r rotation) expiryDate() string { return r.expiry().UTC().Format(time.DateOnly) }
