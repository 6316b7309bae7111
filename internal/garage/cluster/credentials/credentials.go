// Package credentials keeps what the nodes of a GarageCluster know each other and their controller by: the RPC secret, the
// token of the Admin API, and the one for metrics ("Additive node-local pools", API contract; garage-operator behaviour, 2
// Bootstrap of a new Auto cluster).
//
// # What it promises
//
// The RPC secret is one for the life of the GarageCluster: generated once, or taken once from the Secret that the spec
// names, and kept in an immutable Secret of our own. It is never made anew where nodes may run with another, and a change
// of the named Secret is reported and not followed: nodes with two RPC secrets do not find each other.
//
// Tokens may change. What a process is started with never does: each pair of them lies in an immutable Secret that is named
// after its content, and a new one is a new revision of the nodes, which the rollout brings. Old ones go when no Pod
// and no StatefulSet names them any more (package revisions).
//
// # Why that holds
//
// Decide looks at the Secrets as the API server has them, never a cache. Each step is one creation, which fails if
// somebody was faster, and then the next pass looks again. A crash between two steps leaves Secrets that the next pass
// finds and takes. A Secret of our name that is not ours is never written. A Secret that could not be read is unknown, and
// then nothing is created.
package credentials

import (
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
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// World is what the decision rests on.
type World struct {
	// Cluster is the GarageCluster's name, and UID its identity: it decides whose a Secret is.
	Cluster string
	UID     types.UID
	// NodesMayRun says that there is a StatefulSet, a Pod or a recorded identity, or that it is not known.
	NodesMayRun bool
	// RPC, Admin and Metrics are the Secrets that the spec names; nil where it names none.
	RPC, Admin, Metrics *Reference
	// OwnRPC is the Secret that holds the RPC secret for the nodes, OwnAdmin the one with a token that was made for lack of a
	// named one.
	OwnRPC, OwnAdmin fact.Fact[*corev1.Secret]
	// Static is the Secret that the tokens of now would lie in. Its name comes from them, so that it is asked for last.
	Static func(name string) fact.Fact[*corev1.Secret]
}

// Reference is one key of a Secret that the spec names.
type Reference struct {
	Name, Key string
	// Secret is nil when it does not exist.
	Secret fact.Fact[*corev1.Secret]
}

// An ActionKind is one Secret that is created.
type ActionKind string

const (
	// GenerateRPC makes the RPC secret.
	GenerateRPC ActionKind = "GenerateRPC"
	// TakeRPC keeps the RPC secret of the Secret that the spec names.
	TakeRPC ActionKind = "TakeRPC"
	// GenerateAdmin makes a token for the Admin API.
	GenerateAdmin ActionKind = "GenerateAdmin"
	// Publish keeps the tokens of now under their own name.
	Publish ActionKind = "Publish"
)

// An Action is one Secret that is created.
type Action struct {
	Kind ActionKind
	// Name is the Secret's, Data its content; of one that is to be generated there is none yet.
	Name string
	Data map[string][]byte
}

// Plan is what to do now. With an Action, decide again after it.
type Plan struct {
	Action *Action
	// Wait says what is missing, with the Secret's name; empty when nothing is.
	Wait string
	// Warning is what is wrong and stops nothing.
	Warning string
	// Foreign are Secrets of names that are needed and that somebody else controls.
	Foreign []string
	// RPC and Static are the names of the Secrets that nodes are started with. Complete without an Action and a Wait.
	RPC, Static string
	// Token is that of the Admin API, Metrics says that there is one for metrics.
	Token   string
	Metrics bool
}

// RPCName is the Secret with the RPC secret: the generated one, or the copy of the named one.
func RPCName(cluster string, named bool) string {
	if named {
		return cluster + "-rpc-secret-snapshot"
	}
	return render.RPCSecretName(cluster)
}

// AdminName is the Secret with a generated token.
func AdminName(cluster string) string { return cluster + "-admin-token" }

// StaticName is the Secret with those tokens.
func StaticName(cluster string, data map[string][]byte) string {
	sum := sha256.New()
	for _, key := range []string{render.KeyAdminToken, render.KeyMetricsToken} {
		fmt.Fprintf(sum, "%s %d %s\n", key, len(data[key]), data[key])
	}
	return cluster + "-credentials-" + hex.EncodeToString(sum.Sum(nil))[:16]
}

// Decide looks at the Secrets as they are and says what is missing.
func Decide(w World) Plan {
	plan := Plan{RPC: RPCName(w.Cluster, w.RPC != nil)}
	for _, step := range []func(World, *Plan) bool{rpc, static} {
		if !step(w, &plan) {
			break
		}
	}
	return plan
}

var rpcForm = regexp.MustCompile(`^[0-9a-fA-F]{64}$`)

// rpc sees to the RPC secret. It is false when the plan goes no further.
func rpc(w World, plan *Plan) bool {
	kept, ok := own(w, plan, w.OwnRPC, plan.RPC)
	if !ok {
		return false
	}
	named, problem := w.RPC.value(rpcForm, "64 hexadecimal digits")
	switch {
	case kept != nil:
		return rpcKept(plan, string(kept.Data[render.KeyRPCSecret]), named, w.RPC)
	case w.NodesMayRun:
		plan.Wait = fmt.Sprintf("Secret %s is gone, and nodes may run with the RPC secret that was in it: put it back", plan.RPC)
	case w.RPC == nil:
		plan.Action = &Action{Kind: GenerateRPC, Name: plan.RPC}
	case problem != "":
		plan.Wait = problem
	default:
		plan.Action = &Action{Kind: TakeRPC, Name: plan.RPC, Data: map[string][]byte{render.KeyRPCSecret: []byte(named)}}
	}
	return false
}

// rpcKept checks the Secret that nodes are started with.
func rpcKept(plan *Plan, kept, named string, ref *Reference) bool {
	if !rpcForm.MatchString(kept) {
		plan.Wait = fmt.Sprintf("key %s of Secret %s is not 64 hexadecimal digits: put it back as it was", render.KeyRPCSecret, plan.RPC)
		return false
	}
	if ref != nil && named != "" && named != kept {
		plan.Warning = fmt.Sprintf("key %s of Secret %s is not what it was when the GarageCluster was made, and the nodes go on with what it was: put it back", ref.Key, ref.Name)
	}
	return true
}

// bearer is what a token may consist of (Garage server facts, 2.1 Transport, routing, authentication): one with a dot is
// taken for one of Garage's dynamic tokens.
var bearer = regexp.MustCompile(`^[A-Za-z0-9_~-]{1,512}$`)

const bearerForm = "letters, digits, -, _ and ~, at most 512 of them"

// static sees to the tokens.
func static(w World, plan *Plan) bool {
	data, ok := tokens(w, plan)
	if !ok {
		return false
	}
	plan.Static, plan.Token = StaticName(w.Cluster, data), string(data[render.KeyAdminToken])
	_, plan.Metrics = data[render.KeyMetricsToken]
	kept, ok := own(w, plan, w.Static(plan.Static), plan.Static)
	if !ok {
		return false
	}
	if kept == nil {
		plan.Action = &Action{Kind: Publish, Name: plan.Static, Data: data}
		return false
	}
	return true
}

// tokens are those of now.
func tokens(w World, plan *Plan) (map[string][]byte, bool) {
	data := map[string][]byte{}
	admin := w.Admin
	if admin == nil {
		kept, ok := own(w, plan, w.OwnAdmin, AdminName(w.Cluster))
		if !ok {
			return nil, false
		}
		if kept == nil {
			plan.Action = &Action{Kind: GenerateAdmin, Name: AdminName(w.Cluster)}
			return nil, false
		}
		admin = &Reference{Name: kept.Name, Key: render.KeyAdminToken, Secret: fact.Known(kept)}
	}
	for _, of := range []struct {
		key string
		ref *Reference
	}{{render.KeyAdminToken, admin}, {render.KeyMetricsToken, w.Metrics}} {
		value, problem := of.ref.value(bearer, bearerForm)
		if problem != "" {
			plan.Wait = problem
			return nil, false
		}
		if of.ref != nil {
			data[of.key] = []byte(value)
		}
	}
	return data, true
}

// own is the Secret of our own of that name, nil if there is none. It is not ok if it is not known or somebody else's.
func own(w World, plan *Plan, of fact.Fact[*corev1.Secret], name string) (*corev1.Secret, bool) {
	secret, known := of.Get()
	switch {
	case !known:
		plan.Wait = fmt.Sprintf("Secret %s cannot be read: %s", name, of.Why())
		return nil, false
	case secret == nil:
		return nil, true
	}
	if owner := metav1.GetControllerOf(secret); owner == nil || owner.UID != w.UID {
		plan.Foreign = append(plan.Foreign, name)
		return nil, false
	}
	return secret, true
}

// value is what the reference leads to without white space around it, or what is wrong. Of no reference it is nothing.
func (r *Reference) value(form *regexp.Regexp, as string) (value, problem string) {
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
	if value = strings.TrimSpace(string(content)); !form.MatchString(value) {
		return "", fmt.Sprintf("key %s of Secret %s is not as Garage takes it: want %s", r.Key, r.Name, as)
	}
	return value, ""
}

// maxSteps bounds the writes of one pass: there are three Secrets at most.
const maxSteps = 4

// Keep brings the Secrets of a GarageCluster into being and returns the plan that has nothing left to do, or what it waits
// for. A Secret of a name that is needed and that somebody else controls gives an *apply.ForeignError. Any other error
// is the API server's.
func Keep(ctx context.Context, applier *apply.Applier, cluster *v1beta2.GarageCluster, nodesMayRun bool) (Plan, error) {
	for range maxSteps {
		plan := Decide(observe(ctx, applier.Reader, cluster, nodesMayRun))
		if len(plan.Foreign) > 0 {
			return plan, apply.Taken("Secret", cluster.Namespace, plan.Foreign)
		}
		if plan.Action == nil {
			return plan, nil
		}
		if err := create(ctx, applier, cluster, *plan.Action); err != nil {
			return plan, err
		}
	}
	return Plan{}, fmt.Errorf("the Secrets of %s are not at rest after %d writes: is somebody else deleting them?", cluster.Name, maxSteps)
}

// observe reads the Secrets from the API server: they are not cached.
func observe(ctx context.Context, live client.Reader, cluster *v1beta2.GarageCluster, nodesMayRun bool) World {
	read := func(name string) fact.Fact[*corev1.Secret] {
		return fact.Object[corev1.Secret](ctx, live, client.ObjectKey{Namespace: cluster.Namespace, Name: name})
	}
	named := func(ref *v1beta2.SecretKeyRef, key string) *Reference {
		if ref == nil {
			return nil
		}
		if ref.Key != "" {
			key = ref.Key
		}
		return &Reference{Name: ref.Name, Key: key, Secret: read(ref.Name)}
	}
	w := World{Cluster: cluster.Name, UID: cluster.UID, NodesMayRun: nodesMayRun, Static: read}
	if network := cluster.Spec.Network; network != nil {
		w.RPC = named(network.RPCSecretRef, render.KeyRPCSecret)
	}
	if admin := cluster.Spec.Admin; admin != nil {
		w.Admin, w.Metrics = named(admin.AdminTokenSecretRef, render.KeyAdminToken), named(admin.MetricsTokenSecretRef, render.KeyMetricsToken)
	}
	w.OwnRPC = read(RPCName(cluster.Name, w.RPC != nil))
	if w.Admin == nil {
		w.OwnAdmin = read(AdminName(cluster.Name))
	}
	return w
}

// create makes the Secret, which must not exist. What is in it stays: a process that is started again reads it again.
func create(ctx context.Context, applier *apply.Applier, cluster *v1beta2.GarageCluster, action Action) error {
	data := action.Data
	switch action.Kind {
	case GenerateRPC:
		data = map[string][]byte{render.KeyRPCSecret: []byte(random())}
	case GenerateAdmin:
		data = map[string][]byte{render.KeyAdminToken: []byte(random())}
	case TakeRPC, Publish:
	}
	return applier.ApplyAt(ctx, cluster, &corev1.Secret{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"},
		ObjectMeta: metav1.ObjectMeta{Name: action.Name, Namespace: cluster.Namespace, Labels: render.Labels(cluster.Name)},
		Type:       corev1.SecretTypeOpaque,
		Immutable:  new(true),
		Data:       data,
	}, apply.Precondition{})
}

// random is 32 random bytes as 64 hexadecimal digits: what Garage wants of an RPC secret, and more than enough of a token.
func random() string {
	var bytes [32]byte
	_, _ = rand.Read(bytes[:]) // never fails
	return hex.EncodeToString(bytes[:])
}
