package audit

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/utils/ptr"

	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/member/isolation"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// connectTimeout bounds the attempt to connect to one server without credentials.
const connectTimeout = 10 * time.Second

var natsChecks = []check[natsCluster]{
	{
		name:    "replicas",
		find:    natsCluster.replicas,
		verdict: Failed,
		fix:     "Run at least three. A single JetStream server needs a new cluster.",
	},
	{
		name:    "persistence",
		find:    natsCluster.persistence,
		verdict: Failed,
		fix:     `Move to PVCs: see "Move from emptyDirs to PVCs" in the NATS replacement guide.`,
	},
	{
		name:    "disk-ids",
		find:    natsCluster.diskIDs,
		verdict: Warning,
		fix: "A server gets the current init container check-store with the next change of spec.version. " +
			"That container must be able to write to the volume. The server must log to its output, and keep its " +
			"terminationMessagePolicy.",
	},
	{
		name:    "memory-limit",
		find:    natsCluster.memoryLimit,
		verdict: Failed,
		fix:     "Set spec.resources.limits.memory.",
	},
	{
		name:    "streams",
		find:    natsCluster.fragileStreams,
		verdict: Failed,
		fix:     "Set three replicas. Copy a memory stream to a new one with files.",
	},
	{
		name:    "headroom",
		find:    natsCluster.headroom,
		verdict: Failed,
		fix:     "Set spec.jetstream.limits.maxFileStore to half of the PVC size.",
	},
	{
		name:    "coverage",
		find:    natsCluster.coverage,
		verdict: Warning,
		fix:     "Add a source for each account to a HoldfastBackupSchedule.",

		specificFix: natsCluster.fixOwnSchedules,
	},
	{
		name:    "authentication",
		find:    natsCluster.authentication,
		verdict: Failed,
		fix: "Set spec.staticAuth with an anonymous user. Give every client and NatsConnection a login, and then remove " +
			"the anonymous user.",
	},
	{
		name:    "accounts",
		find:    natsCluster.accounts,
		verdict: Failed,
		fix:     "Set the NatsOperator's spec.systemConnectionRef, and check its Connected condition.",
	},
	{
		name:    "tls",
		find:    natsCluster.encryption,
		verdict: Failed,
		fix:     "Set spec.tls, and tls on each listener. For routes, see the TLS guide.",
	},
	{
		name:    "network",
		find:    natsCluster.network,
		verdict: Failed,
		fix:     "Set spec.clientsFrom and from on each listener, keep the policy on, and require logins.",
	},
}

type natsCluster struct {
	cluster
	// spec has the PVC template that the controller uses.
	spec v1beta1.NatsClusterSpec
	// streams returns what the servers store, by ACCOUNT/NAME. That includes streams without a resource.
	streams func() (map[string]settled.StoredStream, error)
}

func newNATS(ctx context.Context, c cluster, object *v1beta1.NatsCluster) natsCluster {
	streams := sync.OnceValues(func() (map[string]settled.StoredStream, error) { return readStreams(ctx, c, object) })
	spec := object.Spec
	installation := c.session.OwnerID(ctx, c.controller, object.Namespace)
	spec.JetStream = observe.ResolveStorage(object, observe.Read(ctx, c.session, installation, object))
	return natsCluster{cluster: c, spec: spec, streams: streams}
}

// readStreams queries the servers for their streams, and returns them by ACCOUNT/NAME.
func readStreams(ctx context.Context, c cluster, object *v1beta1.NatsCluster) (map[string]settled.StoredStream, error) {
	streams := map[string]settled.StoredStream{}
	if object.Spec.JetStream == nil {
		return streams, nil
	}

	reconciler, err := c.session.NATSReconciler(ctx, c.session.DryRun(), object)
	if err != nil {
		return nil, err
	}

	observer := reconciler.Observer(object)
	snapshot := observer.Snapshot(ctx, c.session)
	observed, err := observer.Groups(ctx, snapshot.Known())
	if err != nil {
		return nil, err
	}
	if _, known := observed.Streams().Get(); !known || len(observed.Servers) == 0 {
		return nil, errors.New(cmp.Or(observed.Streams().Why(), "no server runs"))
	}

	for _, server := range observed.Servers {
		answer, _ := server.Answer.Get()
		for _, stream := range answer.Streams {
			streams[stream.Account+"/"+stream.Name] = stream
		}
	}
	return streams, nil
}

func (c natsCluster) streamsWith(problem string, has func(settled.StoredStream) bool) (string, error) {
	streams, err := c.streams()
	var affected []string
	for name, stream := range streams {
		if has(stream) {
			affected = append(affected, name)
		}
	}
	return affecting(problem, affected), err
}

func (c natsCluster) replicas(context.Context) (string, error) {
	return when(c.spec.Replicas < minReplicas, "The cluster has fewer than three servers."), nil
}

func (c natsCluster) persistence(context.Context) (string, error) {
	isVolatile := c.spec.JetStream != nil && c.spec.JetStream.VolumeClaimTemplate == nil
	return when(isVolatile, "Each server loses its data with its Pod."), nil
}

func (c natsCluster) diskIDs(context.Context) (string, error) {
	if c.spec.JetStream == nil || c.spec.JetStream.VolumeClaimTemplate == nil {
		return "", nil // any PVC of its Pods has no streams
	}

	const problem = "These servers can start on another disk unchecked, so only a loss of messages would reveal it"
	return c.podsWith(problem, func(pod *corev1.Pod) bool {
		isRunning := pod.Status.Phase == corev1.PodRunning && pod.DeletionTimestamp == nil
		return isRunning && !observe.Server{Pod: pod}.StoreReport().IsBound
	})
}

func (c natsCluster) memoryLimit(context.Context) (string, error) {
	return c.podsWith("These servers can use all memory of their Nodes", func(pod *corev1.Pod) bool {
		limits := server(pod).Resources.Limits
		return limits.Memory().IsZero()
	})
}

func (c natsCluster) fragileStreams(context.Context) (string, error) {
	return c.streamsWith("These streams stop during a restart, or are lost in a power cut",
		func(stream settled.StoredStream) bool { return stream.Replicas < minReplicas || stream.Memory })
}

func (c natsCluster) headroom(context.Context) (string, error) {
	store := ptr.Deref(c.spec.JetStream, v1beta1.JetStream{})
	if store.VolumeClaimTemplate == nil {
		return "", nil
	}

	size := store.VolumeClaimTemplate.Spec.Resources.Requests.Storage()
	limit := cmp.Or(store.Limits.MaxFileStore, size).Value()
	const diskPerMessageByte = 2 // a stream with gaps can use twice the size of its messages
	isTight := limit == 0 || diskPerMessageByte*limit > size.Value()
	return c.streamsWith("These streams can use twice the size of their messages, and fill the disks",
		func(stream settled.StoredStream) bool {
			leavesGaps := stream.Retention != "limits" || strings.HasPrefix(stream.Name, "KV_")
			return isTight && leavesGaps && !stream.Memory
		})
}

func (c natsCluster) coverage(ctx context.Context) (string, error) {
	streams, err := c.streams()
	if err != nil {
		return "", err
	}
	names := make([]string, 0, len(streams))
	for _, stream := range streams {
		names = append(names, stream.Name)
	}
	return c.checkCopied(ctx, task.Stream, names)
}

// authentication tries to connect, because extraConfig and an auth callout can also admit or refuse a client.
func (c natsCluster) authentication(context.Context) (string, error) {
	options := nats.Options{
		CustomDialer: c.session.Dialer(c.Namespace),
		Timeout:      connectTimeout,
		TLSConfig:    &tls.Config{InsecureSkipVerify: true}, //nolint:gosec // nothing secret is sent
	}

	var unclear error
	problem, err := c.podsWith("A client without credentials can connect to", func(pod *corev1.Pod) bool {
		options.Url = "nats://" + net.JoinHostPort(pod.Status.PodIP, strconv.Itoa(nats.DefaultPort))
		conn, err := options.Connect()
		if err == nil {
			conn.Close()
			return true
		}

		isRefused := errors.Is(err, nats.ErrAuthorization) || strings.Contains(err.Error(), "certificate required")
		if !isRefused {
			unclear = err
		}
		return false
	})
	if problem != "" {
		return problem, nil
	}
	return "", cmp.Or(err, unclear)
}

func (c natsCluster) accounts(ctx context.Context) (string, error) {
	if c.spec.Auth == nil {
		return "", nil
	}

	accounts, err := c.Dependents(ctx, c.session, natsauth.GroupVersion.WithKind(natsauth.KindNatsAccount))
	var stale []string
	namespaces := map[string]bool{}
	for _, object := range accounts {
		var account natsauth.NatsAccount
		convertErr := kube.Scheme.Convert(&object, &account, nil)
		if convertErr != nil || account.Status.JWT == "" {
			continue // it was never signed, so no client depends on it
		}

		if !namespaces[account.Namespace] {
			namespaces[account.Namespace] = true
			problem, err := c.checkWatched(ctx, kube.AuthController, account.Namespace)
			if problem != "" {
				return problem, err
			}
		}
		if !meta.IsStatusConditionTrue(account.Status.Conditions, natsauth.ConditionDistributed) {
			stale = append(stale, account.Namespace+"/"+account.Name)
		}
	}
	return affecting("These accounts can expire, because not every server has their current JWT", stale), err
}

func (c natsCluster) encryption(context.Context) (string, error) {
	spec := c.spec
	none := v1beta1.CertificateSource{}
	lacksTLS := map[string]bool{
		"clients":    spec.TLS == nil,
		"routes":     !ptr.Deref(spec.Routes.TLS.Enabled, true),
		"gateways":   spec.Gateway != nil && spec.Gateway.TLS == none,
		"leaf nodes": spec.Leafnodes != nil && spec.Leafnodes.TLS == none,
		"WebSocket":  spec.WebSocket != nil && spec.WebSocket.TLS == none,
		"MQTT":       spec.MQTT != nil && spec.MQTT.TLS == none,
	}

	var plain []string
	for name, isPlain := range lacksTLS {
		if isPlain {
			plain = append(plain, name)
		}
	}
	return affecting("These connections are not encrypted", plain), nil
}

func (c natsCluster) network(ctx context.Context) (string, error) {
	open, err := c.openPorts(ctx, "client", "monitor", "leafnodes", "websocket", "mqtt")
	if open != "" || err != nil {
		return open, err
	}

	anonymous, err := c.authentication(ctx)
	return when(anonymous != "", isolation.NoTenantSeparation), err
}
