package certificates

import (
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// Result holds the usable certificate of each TLS listener and the reasons why others are not ready.
type Result struct {
	// Client and Routes are the certificates to mount, or nil if TLS is off or the certificate is not ready.
	Client, Routes *render.Certificate
	// Listeners has the usable certificates of the optional listeners by name.
	Listeners map[string]*render.Certificate
	// ClientCAs is that of render.Input. Only Run sets it.
	ClientCAs map[string][]byte
	// Waiting lists the certificates that are not ready, the client certificate first.
	Waiting []wait.Wait
	// Rotations describes the CA changes in progress, the gateway's first. Only Run sets it.
	Rotations []wait.Wait
	// Conflict names the Secrets that the cluster does not control. Only Run sets it.
	Conflict error
}

// ActionKind identifies a change to one of the two route certificate Secrets.
type ActionKind string

const (
	// CreateCA creates a CA with a new key.
	CreateCA ActionKind = "CreateCA"
	// RenewCA reissues the CA certificate with the existing key.
	RenewCA ActionKind = "RenewCA"
	// Trust prepends the CA to ca.crt and keeps the leaf certificate.
	Trust ActionKind = "Trust"
	// Distrust removes the other CAs from ca.crt and keeps the leaf certificate.
	Distrust ActionKind = "Distrust"
	// Issue creates a leaf certificate with a new key, signed by the CA.
	Issue ActionKind = "Issue"
)

// Action is a single Secret write.
type Action struct {
	Kind ActionKind
	// ExtraCAs are added to ca.crt after the current CA. Only Trust and Issue use them.
	ExtraCAs []*x509.Certificate
}

// Plan is the output of Decide. If Action is set, Result is incomplete: apply the action and call Decide again.
type Plan struct {
	Action *Action
	Result Result
	// Foreign lists managed Secret names that are taken by Secrets the cluster does not control.
	Foreign []string
}

// Decide validates the Secrets and returns the next write that the route certificate needs, if any.
func Decide(in Input, now time.Time) Plan {
	var plan Plan
	if in.Client != nil {
		secret, problem := in.Client.usableSecret(now)
		if problem == "" {
			plan.Result.Client = clientCertificate(secret)
		} else {
			plan.addWait(gateClient, problem)
		}
	}

	if in.Routes != nil {
		secret, problem := in.Routes.usableSecret(now)
		if problem == "" {
			problem = routesProblem(in.Routes.Name, secret, in.RouteHosts, now)
		}
		if problem == "" {
			plan.Result.Routes = routesCertificate(secret)
		} else {
			plan.addWait(gateRoute, problem)
		}
	}

	if in.SelfSigned != nil {
		in.decideSelfSigned(&plan, now)
	}

	in.decideListeners(&plan, now)
	return plan
}

func (p *Plan) addWait(gate wait.Gate, cause string) {
	p.Result.Waiting = append(p.Result.Waiting, gate.Closed(cause).With(wait.Do("Create or correct the Secret")))
}

// usableSecret returns the referenced Secret, or a message explaining why it cannot be used.
func (r Reference) usableSecret(now time.Time) (*corev1.Secret, string) {
	secret, known := r.Secret.Get()
	if !known {
		return nil, fmt.Sprintf("Secret %s cannot be read: %s", r.Name, r.Secret.Why())
	}
	if secret == nil {
		return nil, fmt.Sprintf("Secret %s does not exist", r.Name)
	}

	pair, problem := pairOf(secret)
	if problem == "" {
		problem = validityProblem(pair.leaf, now)
	}
	if problem != "" {
		return nil, fmt.Sprintf("Secret %s %s", r.Name, problem)
	}
	return secret, ""
}

// routesProblem returns why the Secret cannot be used for mutual TLS between servers, or "".
func routesProblem(name string, secret *corev1.Secret, hosts []string, now time.Time) string {
	roots := rootsOf(secret.Data[render.KeyCA])
	if len(roots) == 0 {
		return fmt.Sprintf("Secret %s has no certificate in ca.crt, which the servers need to verify each other", name)
	}
	pair, _ := pairOf(secret)
	if problem := pair.routeProblem(roots, hosts, now); problem != "" {
		return fmt.Sprintf("Secret %s %s", name, problem)
	}
	return ""
}

// decideSelfSigned plans the next write for the self-signed route certificate.
func (in Input) decideSelfSigned(plan *Plan, now time.Time) {
	for _, of := range []Reference{in.SelfSigned.CA, in.SelfSigned.TLS} {
		secret, known := of.Secret.Get()
		if !known {
			plan.addWait(gateRoute,
				fmt.Sprintf("Secret %s cannot be read: %s", of.Name, of.Secret.Why()))
			return
		}
		if secret != nil && !in.Owns(secret) {
			plan.Foreign = append(plan.Foreign, of.Name)
		}
	}

	if len(plan.Foreign) > 0 {
		return
	}

	caSecret, _ := in.SelfSigned.CA.Secret.Get()
	tlsSecret, _ := in.SelfSigned.TLS.Secret.Get()
	ca := authorityOf(caSecret)
	current := in.parseBundle(tlsSecret, now)
	if ca.key == nil && !current.usable {
		in.bootstrapCA(plan)
		return
	}

	plan.Action = in.next(ca, current, now)
	if plan.Action == nil {
		plan.Result.Routes = routesCertificate(tlsSecret)
	}
}

// next returns the next action towards a valid certificate, or nil if none is needed.
func (in Input) next(ca authority, current bundle, now time.Time) *Action {
	if ca.key == nil {
		return &Action{Kind: CreateCA}
	}
	if ca.certificate == nil || validityProblem(ca.certificate, now) != "" {
		return &Action{Kind: RenewCA}
	}

	switch {
	case !current.usable:
		return ca.issue(current.otherCAs(ca, now), now)
	case !current.trusts(ca) && in.SelfSigned.Edited && !in.anyServerUses(current):
		// Replace a user-supplied certificate that no server has loaded: the servers may not trust it.
		return ca.issue(current.otherCAs(ca, now), now)
	case !current.trusts(ca):
		return &Action{Kind: Trust, ExtraCAs: current.otherCAs(ca, now)}
	case !current.signedBy(ca):
		return in.switchToNewCA(ca, current, now)
	case dueForRenewal(current.pair.leaf, now):
		return in.renew(ca, current, now)
	case len(current.otherCAs(ca, now)) > 0 && in.allPresent(current):
		return &Action{Kind: Distrust}
	}
	return nil
}

// switchToNewCA replaces a certificate from a lost CA once every Pod trusts the new CA.
func (in Input) switchToNewCA(ca authority, current bundle, now time.Time) *Action {
	if !in.allStartedWith(current.digest) {
		return nil
	}
	return ca.issue(current.otherCAs(ca, now), now)
}

// renew reissues the certificate from the same CA. It drops older CAs from ca.crt once every Pod presents the
// certificate being replaced.
func (in Input) renew(ca authority, current bundle, now time.Time) *Action {
	if in.allPresent(current) {
		return ca.issue(nil, now)
	}
	return ca.issue(current.otherCAs(ca, now), now)
}

// gateCARestored waits for a decision after both Secrets of the self-signed route CA were lost.
var gateCARestored = wait.Gate{Name: "RouteCARestored", Reason: v1beta1.ReasonCertificateNotReady}

// bootstrapCA plans the first CA. If servers are already running, both Secrets were lost and a new CA would isolate
// each server as it restarts, so the user has to decide.
func (in Input) bootstrapCA(plan *Plan) {
	servers, known := in.SelfSigned.Servers.Get()
	if !known {
		plan.addWait(gateRoute, "Cannot determine whether running servers use an earlier CA: "+
			in.SelfSigned.Servers.Why())
		return
	}

	for _, server := range servers {
		if runsWithSecret(server, in.SelfSigned.TLS.Name) {
			plan.Result.Waiting = append(plan.Result.Waiting, gateCARestored.Closedf(
				"Secrets %s and %s contain no CA that the running servers trust, and a new CA would isolate each "+
					"restarted server", in.SelfSigned.CA.Name, in.SelfSigned.TLS.Name).With(
				wait.Do("Restore either Secret"),
				wait.Do("Or delete both and then all Pods of the NatsCluster, so that they start together with a new CA").
					Discarding(loss.Whole("the streams without a PVC of NATS cluster", in.Cluster))))
			return
		}
	}
	plan.Action = &Action{Kind: CreateCA}
}

// runsWithSecret reports whether the server has started with the Secret mounted.
func runsWithSecret(server observe.Server, secret string) bool {
	pod := server.Pod
	isSecret := func(v corev1.Volume) bool { return v.Secret != nil && v.Secret.SecretName == secret }
	if pod == nil || !slices.ContainsFunc(pod.Spec.Volumes, isSecret) {
		return false
	}
	container := pods.Container(pod, observe.Container)
	return container != nil && ptr.Deref(container.Started, false)
}

// allStartedWith reports whether every planned server has a Pod and every Pod started with the given Secret digest. It
// returns false if the servers are unknown.
func (in Input) allStartedWith(digest string) bool {
	servers, known := in.SelfSigned.Servers.Get()
	if !known {
		return false
	}

	for _, server := range servers {
		if server.Pod != nil && server.Pod.Annotations[v1beta1.AnnotationRouteCertificate] != digest {
			return false
		}
	}

	for ordinal := range in.Replicas {
		if servers.Get(render.ServerName(in.Cluster, ordinal)).Pod == nil {
			return false
		}
	}
	return true
}

// allPresent reports whether every server started with the bundle or has reloaded it.
func (in Input) allPresent(current bundle) bool {
	return in.SelfSigned.Reloaded || in.allStartedWith(current.digest)
}

// anyServerUses reports whether a server started with the bundle, received it in a reload, or trusts the same CAs. The
// last case covers an older certificate restored from a backup. It returns true if the servers are unknown.
func (in Input) anyServerUses(current bundle) bool {
	servers, known := in.SelfSigned.Servers.Get()
	return !known || slices.ContainsFunc(servers, func(server observe.Server) bool {
		if server.Pod != nil && server.Pod.Annotations[v1beta1.AnnotationRouteCertificate] == current.digest {
			return true
		}
		if server.ConfigMap == nil {
			return false
		}
		reloaded := server.ConfigMap.Annotations[v1beta1.AnnotationRouteCertificate] == current.digest
		sameCAs := server.ConfigMap.Annotations[v1beta1.AnnotationRouteAuthorities] == current.authorities
		return reloaded || sameCAs
	})
}

// dueForRenewal reports whether at most a third of the certificate's lifetime remains.
func dueForRenewal(certificate *x509.Certificate, now time.Time) bool {
	life := certificate.NotAfter.Sub(certificate.NotBefore)
	return certificate.NotAfter.Sub(now) <= life/3
}
