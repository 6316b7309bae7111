package workload

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/credentials/certificates"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/member/zones"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload/storage"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/natsconf"
)

// Input is the observed state that Decide uses.
type Input struct {
	// Rendered holds the desired objects.
	Rendered render.Output
	// JetStream is true if the spec enables JetStream.
	JetStream bool
	// CertificateMissing blocks creating servers, which could not start without their certificate.
	CertificateMissing bool
	// Unfinished marks the servers whose creation was interrupted.
	Unfinished map[string]bool
	// Edited marks the servers whose ConfigMap was edited manually and may not match the running process.
	Edited map[string]bool
	// LastVersion is the version that each server last reported, or "" if it never did.
	LastVersion map[string]string
	// RolloutMinors lists the minor versions used during the current rollout. VersionConfirmed marks the ready servers
	// that report the version in their template.
	RolloutMinors    []string
	VersionConfirmed map[string]bool
	// Routes is the desired route certificate Secret, or "" if route TLS is disabled.
	Routes string
	// CannotRemove and CannotReplace explain why the cluster cannot be scaled down or get new volumes, or are "".
	CannotRemove, CannotReplace string
	// Deleting names a server that must not be created until its old objects are deleted, or is "".
	Deleting string
	// NeverReady is true if no server has ever been ready.
	NeverReady bool
	// Inherited is true if a StatefulSet was last written for an earlier NatsCluster.
	Inherited bool
	// Created is the creation time of the NatsCluster.
	Created time.Time
	// MetaPeers lists the known members of the meta group. It is empty if no server with a gateway reported them.
	MetaPeers []string
	// Supercluster describes the other members, if spec.gateway is set.
	Supercluster Supercluster
	// Servers holds the Kubernetes objects of each server.
	Servers fact.Fact[observe.Servers]
}

// NewInput returns the Input without CertificateMissing and Supercluster.
func NewInput(applier *apply.Applier, snap observe.Snapshot, rendered render.Output) Input {
	cluster := snap.Cluster
	const surplusServer = "" // stands for any server that the spec does not plan
	cannotRemove := render.WhyNotRemovable(cluster, surplusServer)

	in := Input{
		Rendered:         rendered,
		JetStream:        cluster.Spec.JetStream != nil,
		Servers:          snap.Servers,
		NeverReady:       snap.NeverReady(),
		Deleting:         snap.ServerInPhase(v1beta1.RemovalDeleting),
		CannotRemove:     cmp.Or(cannotRemove, render.DescribeNoSystemUser(rendered.NoSystemUser)),
		CannotReplace:    render.WhyNotReplaceable(cluster, rendered),
		Routes:           render.MountedRoutesSecret(cluster),
		Created:          cluster.CreationTimestamp.Time,
		MetaPeers:        snap.Settled.MetaPeers,
		RolloutMinors:    ptr.Deref(cluster.Status.Rollout, v1beta1.RolloutStatus{}).Minors,
		Unfinished:       map[string]bool{},
		Edited:           map[string]bool{},
		LastVersion:      map[string]string{},
		VersionConfirmed: map[string]bool{},
	}

	for _, server := range cluster.Status.Servers {
		in.LastVersion[server.Name] = server.Version
	}

	for _, server := range snap.Known() {
		in.Unfinished[server.Name] = server.Unfinished(applier, rendered.Revision)
		in.Edited[server.Name] = server.Edited(applier)
		if server.StatefulSet != nil && applier.Inherited(cluster, server.StatefulSet) {
			in.Inherited = true
		}
		if process, answers := snap.Settled.Servers[server.Name]; answers {
			in.LastVersion[server.Name] = process.Version
			runsTag := strings.HasPrefix(server.ImageTag()+"-", process.Version+"-") // the tag can end in -alpine
			in.VersionConfirmed[server.Name] = server.IsReady() && runsTag
		}
	}
	return in
}

// ReadExtraConfig returns the value that spec.extraConfig.secretKeyRef selects, if any.
func ReadExtraConfig(ctx context.Context, live client.Reader, cluster *v1beta1.NatsCluster) ([]byte, outcome.Outcome) {
	ref := cluster.Spec.ExtraConfig.SecretKeyRef
	if ref.Name == "" {
		return nil, outcome.Continue()
	}

	var secret corev1.Secret
	err := client.IgnoreNotFound(live.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: ref.Name}, &secret))
	if err != nil {
		return nil, step.Fail(cluster, err)
	}

	// An empty value is more likely a failed sync than a request to turn off authentication.
	if len(bytes.TrimSpace(secret.Data[ref.Key])) == 0 {
		return nil, step.Block(step.GateSecrets.Closedf("Key %s of Secret %s is missing or empty", ref.Key, ref.Name).With(
			wait.EditSpec("Create it, or correct spec.extraConfig")))
	}
	return secret.Data[ref.Key], outcome.Continue()
}

// ReadExtraFiles returns the copies of the secret settings that the servers mount.
func ReadExtraFiles(
	ctx context.Context, live client.Reader, snap observe.Snapshot,
) (map[string][]byte, outcome.Outcome) {
	mountsExtraConfig := func(s observe.Server) bool {
		inTemplate := s.StatefulSet != nil && render.ExtraConfigKey(s.StatefulSet.Spec.Template.Spec) != ""
		inPod := s.Pod != nil && render.ExtraConfigKey(s.Pod.Spec) != ""
		return inTemplate || inPod
	}
	if !slices.ContainsFunc(snap.Known(), mountsExtraConfig) {
		return nil, outcome.Continue()
	}

	var secret corev1.Secret
	key := client.ObjectKey{Namespace: snap.Cluster.Namespace, Name: render.ExtraSecretName(snap.Cluster.Name)}
	err := client.IgnoreNotFound(live.Get(ctx, key, &secret))
	return secret.Data, step.Fail(snap.Cluster, err)
}

// Render adds the certificates and the removal in progress to in, and returns the desired objects.
func Render(snap observe.Snapshot, in render.Input, certs certificates.Result) (*render.Output, outcome.Outcome) {
	in.Defaults.Runtime = snap.Runtime(in.Defaults.Runtime)
	in.ClientTLS = certs.Client
	in.RoutesTLS = certs.Routes
	in.ListenerTLS = certs.Listeners
	in.ClientCAs = certs.ClientCAs
	in.LeafLogins = slices.ContainsFunc(snap.Known().Existing(), func(server observe.Server) bool {
		return render.ReadsLeafLogins(server.StatefulSet.Spec.Template.Spec)
	})
	in.Predecessors = predecessors(snap.Known())
	in.Cordoned = snap.ServerInPhase(v1beta1.RemovalEvacuating, v1beta1.RemovalRemoved, v1beta1.RemovalDeleting)
	for _, name := range snap.Surplus() {
		in.Leaving = append(in.Leaving, snap.Known().Get(name).Ordinal)
	}

	out, err := render.Render(in)
	if unsupported, ok := errors.AsType[*render.UnsupportedError](err); ok {
		return nil, step.Block(step.Invalid(unsupported.Error()))
	}
	if err != nil {
		return nil, step.Fail(snap.Cluster, err)
	}

	storage.PreservePVCTemplates(out, snap.Known())
	addStoreChecks(out, snap.Known(), in.StoreCheckImage)
	for _, wanted := range out.Servers {
		server := snap.Known().Get(wanted.Name)
		render.SetScrub(wanted.StatefulSet, snap.Cluster, server.NextScrubImage(out.ScrubImage))
		wanted.SetImageSource(server.NextImageSource(out.ImageSource))
	}
	zones.Schedule(out, snap)
	return &out, outcome.Continue()
}

// storeMode is the mode of the server that wrote a JetStream directory.
type storeMode int

const (
	storeNone storeMode = iota
	storeStandalone
	storeClustered
)

// storeOf returns the mode recorded on the PVC or, without a PVC, the mode in the server's configuration.
func (in Input) storeOf(server observe.Server) storeMode {
	if server.PVC != nil {
		if server.PVC.Annotations[v1beta1.AnnotationStandalone] != "" {
			return storeStandalone
		}
		return storeClustered
	}

	config, ok := in.runningMode(server)
	switch {
	case !ok || config.JetStream == nil:
		return storeNone
	case config.Cluster == nil:
		return storeStandalone
	}
	return storeClustered
}

// modeConfig holds the configuration that a rolling restart cannot change.
type modeConfig struct {
	JetStream *json.RawMessage `json:"jetstream"`
	Cluster   *json.RawMessage `json:"cluster"`
	Gateway   *gatewayConfig   `json:"gateway"`
	// SystemAccount is empty for the default system account.
	SystemAccount string `json:"system_account"`
}

// runningMode parses the server's ConfigMap. It returns false if that is missing, invalid or manually edited.
func (in Input) runningMode(server observe.Server) (modeConfig, bool) {
	var config modeConfig
	if server.ConfigMap == nil || in.Edited[server.Name] {
		return config, false
	}
	err := json.Unmarshal(natsconf.JSON(server.ConfigMap.Data[render.ConfigKey]), &config)
	return config, err == nil
}
