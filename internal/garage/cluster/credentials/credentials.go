// Package credentials manages the Secrets of a GarageCluster: the RPC secret, the Admin API token and the metrics
// token.
//
// # Guarantees
//
// The RPC secret never changes, because nodes with different secrets cannot connect. It is generated or copied once
// into an immutable Secret that the operator owns, and is not recreated while nodes may be using it. A change to the
// referenced Secret is reported but not applied.
//
// Tokens can be rotated. Each pair is stored in an immutable Secret named after its content, so a rotation creates a
// new Pod revision and starts a rollout. Package configgc deletes the old Secrets once they are unused.
//
// # Crash safety
//
// Secrets are read from the API server, never from a cache. Each step is a single create, which fails if the Secret
// exists, and the next reconcile continues from the Secrets that it finds. A Secret is written only to reclaim
// it. Nothing is created while a required Secret cannot be read.
package credentials

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

var (
	// gateSecret waits for the Secrets that a GarageCluster refers to, to exist and be valid.
	gateSecret = wait.Gate{Name: "SecretsReady", Patience: wait.Startup, Reason: v1beta2.ReasonReconcileFailed}
	// gateRPC waits for an RPC secret that nodes may still use to be restored.
	gateRPC = wait.Gate{Name: "RPCSecretRestored", Patience: wait.Brief, Reason: v1beta2.ReasonReconcileFailed}
)

// unusable returns the wait for a Secret that is missing, unreadable or invalid.
func unusable(problem string) wait.Wait {
	return gateSecret.Closed(problem).With(wait.Do("Create or correct the Secret"))
}

// Input is the observed state that Decide works from.
type Input struct {
	// Cluster and UID identify the GarageCluster. The UID determines which Secrets it owns.
	Cluster string
	UID     types.UID
	// Namespace is that of the GarageCluster.
	Namespace string
	// NodesMayRun is true if the cluster has a layout or a Garage process, or if that is unknown.
	NodesMayRun bool
	// PeersMayRun is true if other sites or external nodes may have the RPC secret of an earlier GarageCluster.
	PeersMayRun bool
	// Retained is true if an earlier GarageCluster left PVCs.
	Retained bool
	// EdgeCopy is the copy of the RPC secret that edge gateways use, or nil.
	EdgeCopy *Reference
	// RPC, Admin and Metrics are the Secrets that the spec references. Each is nil if unset.
	RPC, Admin, Metrics *Reference
	// OwnRPC and OwnAdmin are the operator's Secrets with the RPC secret and the generated admin token.
	OwnRPC, OwnAdmin fact.Fact[*corev1.Secret]
	// Static reads the token Secret. It is a function because the Secret's name depends on the tokens.
	Static func(name string) fact.Fact[*corev1.Secret]
}

// Reference is a Secret key that the spec refers to.
type Reference struct {
	Name, Key string
	// Secret is nil when it does not exist.
	Secret fact.Fact[*corev1.Secret]
}

// ActionKind identifies which Secret to create.
type ActionKind string

const (
	// GenerateRPC generates the RPC secret.
	GenerateRPC ActionKind = "GenerateRPC"
	// CopyRPC copies the RPC secret from the referenced Secret.
	CopyRPC ActionKind = "CopyRPC"
	// GenerateAdmin generates an Admin API token.
	GenerateAdmin ActionKind = "GenerateAdmin"
	// Publish stores the current tokens in a Secret named after their hash.
	Publish ActionKind = "Publish"
)

// Action is the creation of one Secret.
type Action struct {
	Kind ActionKind
	// Name and Data describe the Secret. Data is nil if the content must be generated.
	Name string
	Data map[string][]byte
}

// Plan is the result of Decide. If it has an Action, execute it and decide again.
type Plan struct {
	Action *Action
	// Wait explains which Secret is missing or invalid, if any.
	Wait wait.Wait
	// Warning describes a problem that does not block reconciliation.
	Warning string
	// Foreign names required Secrets that exist but are not controlled by this GarageCluster.
	Foreign []string
	// RPC and Static name the Secrets that Pods use. They are ready only if Action, Wait and Foreign are empty.
	RPC, Static string
	// Token is the Admin API token. Metrics reports whether a metrics token is configured.
	Token   string
	Metrics bool
}

// RPCCopyName returns the name of the operator's copy of a referenced RPC secret.
func RPCCopyName(cluster string) string { return cluster + "-rpc-secret-snapshot" }

// RPCName returns the name of the operator's RPC Secret: a copy if the spec references one, or else a generated one.
func RPCName(cluster string, referenced bool) string {
	if referenced {
		return RPCCopyName(cluster)
	}
	return render.RPCSecretName(cluster)
}

// AdminName returns the name of the Secret with the generated admin token.
func AdminName(cluster string) string { return cluster + "-admin-token" }

// StaticName returns the name of the immutable Secret for the given tokens. It includes their hash.
func StaticName(cluster string, data map[string][]byte) string {
	sum := sha256.New()
	for _, key := range []string{render.KeyAdminToken, render.KeyMetricsToken} {
		fmt.Fprintf(sum, "%s %d %s\n", key, len(data[key]), data[key])
	}
	return cluster + "-credentials-" + hex.EncodeToString(sum.Sum(nil))[:16]
}

// Decide returns the next Secret to create, a reason to wait, or the credentials to use.
func Decide(in Input) Plan {
	plan := Plan{RPC: RPCName(in.Cluster, in.RPC != nil)}
	rpcReady := planRPC(in, &plan)
	if rpcReady {
		planTokens(in, &plan)
	}
	return plan
}

var rpcForm = regexp.MustCompile(`^[0-9a-fA-F]{64}$`)

// planRPC plans the RPC secret and reports whether it is ready.
func planRPC(in Input, plan *Plan) bool {
	stored, ok := requireOwned(in, plan, in.OwnRPC, plan.RPC)
	if !ok {
		return false
	}

	source := cmp.Or(in.RPC, in.EdgeCopy)
	named, problem := source.value(rpcForm, "64 hexadecimal digits")
	switch {
	case stored != nil:
		return checkStoredRPC(plan, string(stored.Data[render.KeyRPCSecret]), named, in.RPC)
	case in.NodesMayRun:
		plan.Wait = gateRPC.Closedf("Secret %s is missing, and nodes may still use its RPC secret", plan.RPC).With(
			wait.Do("Restore the Secret"), wait.Do("If it is lost, create it with a new key "+render.KeyRPCSecret+
				" and delete all Garage Pods together, which is an outage"))
	case source == nil && in.PeersMayRun:
		plan.Wait = gateRPC.Closedf("Secret %s is missing, and other sites or external nodes may use its RPC secret",
			plan.RPC).With(wait.Do("Save their value, without a newline, in the file "+render.KeyRPCSecret+" and create it",
			"kubectl", "create", "secret", "generic", plan.RPC, "-n", in.Namespace, "--from-file="+render.KeyRPCSecret))
	case source == nil:
		plan.Action = &Action{Kind: GenerateRPC, Name: plan.RPC}
	case problem != "":
		plan.Wait = unusable(problem)
	default:
		plan.Action = &Action{Kind: CopyRPC, Name: plan.RPC, Data: map[string][]byte{render.KeyRPCSecret: []byte(named)}}
	}
	return false
}

// checkStoredRPC validates the stored RPC secret, and warns if the referenced one has changed.
func checkStoredRPC(plan *Plan, stored, named string, ref *Reference) bool {
	if !rpcForm.MatchString(stored) {
		plan.Wait = gateRPC.Closedf("key %s of Secret %s is not 64 hexadecimal digits", render.KeyRPCSecret, plan.RPC).
			With(wait.Do("Restore the original value"))
		return false
	}
	if ref != nil && named != "" && named != stored {
		plan.Warning = fmt.Sprintf("key %s of Secret %s changed, but the RPC secret cannot be rotated and nodes "+
			"keep using the old one: restore the original value", ref.Key, ref.Name)
	}
	return true
}

// bearer matches a valid static token. Dots are excluded, because Garage treats such a token as a dynamic one.
var bearer = regexp.MustCompile(`^[^.[:^graph:]]{1,512}$`)

const bearerForm = "up to 512 printable ASCII characters without spaces or dots"

// planTokens plans the token Secret.
func planTokens(in Input, plan *Plan) {
	data, ok := tokens(in, plan)
	if !ok {
		return
	}
	plan.Static = StaticName(in.Cluster, data)
	plan.Token = string(data[render.KeyAdminToken])
	_, plan.Metrics = data[render.KeyMetricsToken]
	stored, ok := requireOwned(in, plan, in.Static(plan.Static), plan.Static)
	if ok && stored == nil {
		plan.Action = &Action{Kind: Publish, Name: plan.Static, Data: data}
	}
}

// tokens returns the current tokens, or false if they are not available yet.
func tokens(in Input, plan *Plan) (map[string][]byte, bool) {
	data := map[string][]byte{}
	admin := in.Admin
	if admin == nil {
		stored, ok := requireOwned(in, plan, in.OwnAdmin, AdminName(in.Cluster))
		if !ok {
			return nil, false
		}
		if stored == nil {
			plan.Action = &Action{Kind: GenerateAdmin, Name: AdminName(in.Cluster)}
			return nil, false
		}
		admin = &Reference{Name: stored.Name, Key: render.KeyAdminToken, Secret: fact.Known(stored)}
	}

	sources := []struct {
		key string
		ref *Reference
	}{
		{key: render.KeyAdminToken, ref: admin},
		{key: render.KeyMetricsToken, ref: in.Metrics},
	}

	for _, source := range sources {
		value, problem := source.ref.value(bearer, bearerForm)
		if problem != "" {
			plan.Wait = unusable(problem)
			return nil, false
		}
		if source.ref != nil {
			data[source.key] = []byte(value)
		}
	}
	return data, true
}

// requireOwned returns the Secret, or nil if it does not exist. If the Secret is unreadable or not controlled by the
// GarageCluster, it records that in plan and returns false.
func requireOwned(in Input, plan *Plan, read fact.Fact[*corev1.Secret], name string) (*corev1.Secret, bool) {
	secret, known := read.Get()
	switch {
	case !known:
		plan.Wait = unusable(fmt.Sprintf("Secret %s cannot be read: %s", name, read.Why()))
		return nil, false
	case secret == nil:
		return nil, true
	}

	if controller := metav1.GetControllerOf(secret); controller == nil || controller.UID != in.UID {
		plan.Foreign = append(plan.Foreign, name)
		return nil, false
	}
	return secret, true
}

// value returns the referenced value without surrounding whitespace, or a problem. A nil reference yields neither.
func (r *Reference) value(form *regexp.Regexp, formDescription string) (value, problem string) {
	if r == nil {
		return "", ""
	}

	secret, known := r.Secret.Get()
	switch {
	case !known:
		return "", fmt.Sprintf("Secret %s cannot be read: %s", r.Name, r.Secret.Why())
	case secret == nil:
		return "", fmt.Sprintf("Secret %s does not exist", r.Name)
	}

	content, has := secret.Data[r.Key]
	if !has {
		return "", fmt.Sprintf("Secret %s has no key %s", r.Name, r.Key)
	}

	value = strings.TrimSpace(string(content))
	if !form.MatchString(value) {
		return "", fmt.Sprintf("key %s of Secret %s is invalid: want %s", r.Key, r.Name, formDescription)
	}
	return value, ""
}

// maxSteps bounds one reconcile: up to three creations and a final check.
const maxSteps = 4

// Run creates the missing Secrets, and blocks the reconcile while one is missing, invalid or has another owner.
func Run(ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster) (Plan, outcome.Outcome) {
	for range maxSteps {
		in := buildInput(ctx, env, cluster, func(secret *corev1.Secret) error {
			_, err := env.Applier.Reclaim(ctx, cluster, secret)
			return err
		})
		plan := Decide(in)
		if len(plan.Foreign) > 0 {
			return Plan{}, step.Fail(cluster, apply.ForeignErrors("Secret", cluster.Namespace, plan.Foreign))
		}
		if plan.Action == nil {
			return plan, plan.outcome()
		}

		if err := create(ctx, env.Applier, cluster, *plan.Action); err != nil {
			return Plan{}, step.Fail(cluster, err)
		}

		secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: cluster.Namespace, Name: plan.Action.Name}}
		env.Events.Action(cluster, secret, "SecretCreated", "Create", "Created Secret "+secret.Name)
		if plan.Action.Kind == GenerateRPC && in.Retained {
			env.Events.Warning(cluster, secret, "RPCSecretReplaced", "Create",
				"The RPC secret of the retained nodes was not restored, so they get a new one. Their data is not affected")
		}
	}

	return Plan{}, step.Fail(cluster, fmt.Errorf("the Secrets of %s are still incomplete after %d writes; "+
		"check whether another controller deletes them", cluster.Name, maxSteps))
}

func (p Plan) outcome() (out outcome.Outcome) {
	if p.Wait.Blocks() {
		out = step.Block(p.Wait)
	}
	if p.Warning != "" {
		out.Warnings = []string{p.Warning}
	}
	return out
}

// buildInput reads the Secrets. If the RPC Secret is missing, it also finds out who may still use its value.
func buildInput(
	ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster, reclaim func(*corev1.Secret) error,
) Input {
	in := observe(ctx, env.Live, cluster, reclaim)
	if secret, known := in.OwnRPC.Get(); known && secret == nil {
		in.addUsers(ctx, env, cluster)
	}
	return in
}

// observe reads the Secrets from the API server: they are not cached. It calls reclaim for each existing Secret
// that the operator would have created.
func observe(
	ctx context.Context, live client.Reader, cluster *v1beta2.GarageCluster, reclaim func(*corev1.Secret) error,
) Input {
	read := func(name string) fact.Fact[*corev1.Secret] {
		return fact.Object[corev1.Secret](ctx, live, client.ObjectKey{Namespace: cluster.Namespace, Name: name})
	}
	readOwn := func(name string) fact.Fact[*corev1.Secret] {
		found := read(name)
		if secret, _ := found.Get(); secret != nil {
			if err := reclaim(secret); err != nil {
				return fact.Unknown[*corev1.Secret](err.Error())
			}
		}
		return found
	}

	named := func(ref *v1beta2.SecretKeyRef, key string) *Reference {
		if ref == nil {
			return nil
		}
		return &Reference{Name: ref.Name, Key: cmp.Or(ref.Key, key), Secret: read(ref.Name)}
	}

	in := Input{Cluster: cluster.Name, UID: cluster.UID, Namespace: cluster.Namespace, Static: readOwn}
	in.RPC = named(rpcSource(ctx, live, cluster), render.KeyRPCSecret)
	if admin := cluster.Spec.Admin; admin != nil {
		in.Admin = named(admin.AdminTokenSecretRef, render.KeyAdminToken)
		in.Metrics = named(admin.MetricsTokenSecretRef, render.KeyMetricsToken)
	}

	in.OwnRPC = readOwn(RPCName(cluster.Name, in.RPC != nil))
	if in.Admin == nil {
		in.OwnAdmin = readOwn(AdminName(cluster.Name))
	}
	return in
}

// rpcSource returns the Secret from which the RPC secret is copied, or nil if the operator generates it.
func rpcSource(ctx context.Context, live client.Reader, cluster *v1beta2.GarageCluster) *v1beta2.SecretKeyRef {
	if ref := explicitRPC(cluster); ref != nil || !cluster.IsEdge() {
		return ref
	}
	var storage v1beta2.GarageCluster
	key := client.ObjectKey{Namespace: cluster.Namespace, Name: cluster.Spec.ConnectTo.ClusterRef.Name}
	// Only one of the two names exists, so after a failed read the plan at worst waits for the next reconcile.
	err := live.Get(ctx, key, &storage)
	referenced := err == nil && explicitRPC(&storage) != nil
	return &v1beta2.SecretKeyRef{Name: RPCName(key.Name, referenced)}
}

// explicitRPC returns the RPC Secret that the spec references, or nil.
func explicitRPC(cluster *v1beta2.GarageCluster) *v1beta2.SecretKeyRef {
	connectTo := ptr.Deref(cluster.Spec.ConnectTo, v1beta2.ConnectToSpec{})
	network := ptr.Deref(cluster.Spec.Network, v1beta2.NetworkSpec{})
	return cmp.Or(connectTo.RPCSecretRef, network.RPCSecretRef)
}

// create creates the Secret. It is immutable, so that a restarted container reads the same values.
func create(ctx context.Context, applier *apply.Applier, cluster *v1beta2.GarageCluster, action Action) error {
	// Garage requires an RPC secret to be 32 bytes in hexadecimal.
	random := func() []byte {
		var bytes [32]byte
		_, _ = rand.Read(bytes[:]) // never fails
		return hex.AppendEncode(nil, bytes[:])
	}

	data := action.Data
	switch action.Kind {
	case GenerateRPC:
		data = map[string][]byte{render.KeyRPCSecret: random()}
	case GenerateAdmin:
		data = map[string][]byte{render.KeyAdminToken: random()}
	case CopyRPC, Publish: // the action already has the data
	}

	return applier.ApplyAt(ctx, cluster, &corev1.Secret{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"},
		ObjectMeta: metav1.ObjectMeta{Name: action.Name, Namespace: cluster.Namespace, Labels: render.Labels(cluster.Name)},
		Type:       corev1.SecretTypeOpaque,
		Immutable:  new(true),
		Data:       data,
	}, apply.Precondition{})
}

// Preview returns the plan without creating Secrets. A token that is yet to be generated gets a placeholder name.
func Preview(ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster) Plan {
	identity := env.Applier.Identity(cluster)
	in := buildInput(ctx, env, cluster, func(secret *corev1.Secret) error {
		if identity.Relation(cluster, secret) == owner.Orphaned {
			identity.Take(secret, controllerRef(cluster))
		}
		return nil
	})

	plan := Decide(in)
	plan.Static = cmp.Or(plan.Static, StaticName(cluster.Name, nil))
	plan.Metrics = in.Metrics != nil
	return plan
}
