package certificates

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	kitpreview "github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

const (
	year         = 365 * 24 * time.Hour
	caLifetime   = 10 * year
	leafLifetime = year
	// backdated moves NotBefore into the past to tolerate clock skew.
	backdated = time.Hour
	// maxSteps bounds the loop in ensure. No state needs more than three writes: create the CA, renew it, and issue a
	// certificate.
	maxSteps = 4
)

// Run returns the certificates to mount, even with an error. A name conflict is in the result, because package workload
// reports all foreign objects together.
//
// A cluster can stay blocked for longer than its certificates are valid. If isBlocked, Run therefore still renews those
// that its servers mount, but creates no Secret for the new spec.
func Run(ctx context.Context, env step.Env, snap observe.Snapshot, isBlocked bool) (Result, error) {
	servers := snap.Known().Existing()
	if isBlocked && len(servers) == 0 {
		return Result{}, nil
	}
	copies := copier{Env: env, snap: snap, create: !isBlocked}
	if env.DryRun {
		return preview(ctx, copies)
	}

	if isBlocked && render.RoutesSecretOf(servers[0].StatefulSet) != render.MountedRoutesSecret(snap.Cluster) {
		snap.Cluster = snap.Cluster.DeepCopy()
		snap.Cluster.Spec.Routes.TLS.Enabled = new(false)
	}

	in, certs, err := ensure(ctx, env.Applier, env.Events, snap, env.Clock.Now())
	syncErr := copies.sync(ctx, in, &certs)
	err = errors.Join(err, syncErr)
	if len(apply.Foreign(err)) > 0 {
		certs.Conflict = err
		certs.Waiting = append(certs.Waiting, apply.GateNames.Closed(err.Error()))
		return certs, nil
	}
	return certs, err
}

// preview is Run without writes. It returns a name conflict as its error.
func preview(ctx context.Context, copies copier) (Result, error) {
	if !copies.create {
		ctx = kitpreview.Optional(ctx) // the reason for the block is known without these reads
	}

	cluster := copies.snap.Cluster
	in := readInput(ctx, copies.Applier, cluster)
	plan := Decide(in, copies.Clock.Now())
	syncErr := copies.sync(ctx, in, &plan.Result)
	if plan.Action != nil {
		plan.addWait(gateRoute, "")
	}
	return plan.Result, errors.Join(apply.ForeignErrors("Secret", cluster.Namespace, plan.Foreign), syncErr)
}

// ReloadRenewed reloads the servers whose mounted certificates were renewed. It needs no valid spec.
func ReloadRenewed(ctx context.Context, env step.Env, snap observe.Snapshot, certs Result) {
	servers := snap.Known()
	if env.DryRun || len(servers.Existing()) == 0 {
		return
	}

	actor := reload.Actor{Reloader: env.NATS.Reloader(len(servers))}
	actor.Renew(ctx, reload.Input{
		Rendered:    certs.Usable(),
		Servers:     servers,
		Processes:   snap.Settled.Servers,
		Credentials: true,
	})
}

// Usable returns an Output that has only the usable certificates.
func (r Result) Usable() render.Output {
	return render.Output{ClientTLS: r.Client, RoutesTLS: r.Routes, ListenerTLS: r.Listeners}
}

// ensure creates or renews the self-signed route certificate, and returns the Secrets and the usable certificates. It
// returns an *apply.ForeignError if a Secret it manages exists but is not controlled by the cluster, and a conflict if
// another client wrote the Secret concurrently.
func ensure(
	ctx context.Context, applier *apply.Applier, recorder events.Recorder, snap observe.Snapshot, now time.Time,
) (Input, Result, error) {
	cluster := snap.Cluster
	for range maxSteps {
		in := readInput(ctx, applier, cluster)
		if err := in.SelfSigned.reclaim(ctx, applier, cluster); err != nil {
			return in, Result{}, err
		}
		in.SelfSigned.observeReload(snap)

		plan := Decide(in, now)
		if len(plan.Foreign) > 0 {
			return in, plan.Result, apply.ForeignErrors("Secret", cluster.Namespace, plan.Foreign)
		}
		if plan.Action == nil {
			return in, plan.Result, nil
		}
		if err := act(ctx, applier, recorder, cluster, in, *plan.Action, now); err != nil {
			return in, plan.Result, err
		}
	}

	return Input{}, Result{}, fmt.Errorf(
		"the route certificate of %s did not converge after %d writes: check for another writer of Secret %s",
		cluster.Name, maxSteps, render.RoutesSecretName(cluster.Name))
}

// reclaim reclaims the Secrets and sets Edited. s may be nil.
func (s *SelfSigned) reclaim(ctx context.Context, applier *apply.Applier, cluster *v1beta1.NatsCluster) error {
	if s == nil {
		return nil
	}
	if secret, _ := s.TLS.Secret.Get(); secret != nil {
		s.Edited = !applier.Intact(secret, "data", corev1.TLSCertKey)
	}

	for _, of := range []Reference{s.CA, s.TLS} {
		if secret, _ := of.Secret.Get(); secret != nil {
			if _, err := applier.Reclaim(ctx, cluster, secret); err != nil {
				return err
			}
		}
	}
	return nil
}

// observeReload sets Reloaded. s may be nil.
func (s *SelfSigned) observeReload(snap observe.Snapshot) {
	if s == nil {
		return
	}
	if secret, _ := s.TLS.Secret.Get(); secret != nil {
		s.Reloaded = rotation{snap: snap, current: secret}.allPresentRoutes()
	}
}

// act writes one Secret. The write fails if the Secret changed after it was read.
func act(
	ctx context.Context, applier *apply.Applier, recorder events.Recorder, cluster *v1beta1.NatsCluster, in Input,
	action Action, now time.Time,
) error {
	name, data, err := in.data(action, now)
	if err != nil {
		return fmt.Errorf("%s for the routes of %s: %w", action.Kind, cluster.Name, err)
	}

	secret := render.Secret(cluster, name, data)
	secret.Type = corev1.SecretTypeTLS
	var at apply.Precondition // the zero value requires that the Secret does not exist
	for _, of := range []Reference{in.SelfSigned.CA, in.SelfSigned.TLS} {
		if seen, _ := of.Secret.Get(); of.Name == name && seen != nil {
			at = apply.At(seen)
		}
	}

	if err := applier.ApplyAt(ctx, cluster, secret, at); err != nil {
		return err
	}

	note := actionNotes[action.Kind] + " in Secret " + name
	recorder.Action(cluster, secret, "RouteCertificateUpdated", string(action.Kind), note)
	if mounted, _ := in.SelfSigned.TLS.Secret.Get(); action.Kind == CreateCA && mounted != nil {
		recorder.Warning(cluster, secret, "RouteCALost", string(action.Kind), "The key in Secret "+name+
			" was missing and has been replaced. The servers restart one at a time to trust the new CA.")
	}
	return nil
}

var actionNotes = map[ActionKind]string{
	CreateCA: "Created the route CA",
	RenewCA:  "Renewed the route CA",
	Trust:    "Added the new route CA to ca.crt",
	Distrust: "Removed the earlier route CAs from ca.crt",
	Issue:    "Issued the route certificate",
}

// data returns the name and new content of the Secret that the action writes.
func (in Input) data(action Action, now time.Time) (name string, data map[string][]byte, err error) {
	caSecret, _ := in.SelfSigned.CA.Secret.Get()
	ca := authorityOf(caSecret)
	switch action.Kind {
	case CreateCA:
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			return "", nil, err
		}
		data, err = in.signCA(key, nil, now)
		return in.SelfSigned.CA.Name, data, err
	case RenewCA:
		data, err = in.signCA(ca.key, in.subjectOf(ca), now)
		return in.SelfSigned.CA.Name, data, err
	case Trust, Distrust:
		tlsSecret, _ := in.SelfSigned.TLS.Secret.Get()
		data = files(tlsSecret, nil)
	case Issue:
		data, err = in.signLeaf(ca, now)
		if err != nil {
			return "", nil, err
		}
	}

	trusted := append([]*x509.Certificate{ca.certificate}, action.ExtraCAs...)
	data[render.KeyCA] = encodeAll(trusted...)
	return in.SelfSigned.TLS.Name, data, nil
}

// subjectOf returns the CA's existing subject, or nil if no certificate for its key remains. A renewed CA must keep its
// subject so that the previous CA certificate still verifies new leaf certificates.
func (in Input) subjectOf(ca authority) []byte {
	if ca.certificate != nil {
		return ca.certificate.RawSubject
	}

	tlsSecret, _ := in.SelfSigned.TLS.Secret.Get()
	if tlsSecret == nil {
		return nil
	}
	if root, found := lists.Lookup(rootsOf(tlsSecret.Data[render.KeyCA]), ca.matches); found {
		return root.RawSubject
	}
	return nil
}

// signCA self-signs a CA certificate for key. subject is DER-encoded; nil selects the default subject.
func (in Input) signCA(key *ecdsa.PrivateKey, subject []byte, now time.Time) (map[string][]byte, error) {
	template := &x509.Certificate{
		Subject:               pkix.Name{CommonName: in.Cluster + " route CA"},
		RawSubject:            subject,
		NotBefore:             now.Add(-backdated),
		NotAfter:              now.Add(caLifetime),
		IsCA:                  true,
		BasicConstraintsValid: true,
		MaxPathLenZero:        true,
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
	}
	return sign(template, template, key, key)
}

func (in Input) signLeaf(ca authority, now time.Time) (map[string][]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}

	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: in.Cluster + " routes"},
		DNSNames:    routeNames(in.RouteDomain),
		NotBefore:   now.Add(-backdated),
		NotAfter:    now.Add(leafLifetime),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	return sign(template, ca.certificate, key, ca.key)
}

// sign returns the certificate and key as Secret data. x509.CreateCertificate picks a random serial number.
func sign(template, parent *x509.Certificate, key, by *ecdsa.PrivateKey) (map[string][]byte, error) {
	certificate, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), by)
	if err != nil {
		return nil, err
	}

	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}

	return map[string][]byte{
		corev1.TLSCertKey:       pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		corev1.TLSPrivateKeyKey: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
	}, nil
}
