package accounts

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// restrict returns the Edit that has what both the last applied spec.staticAuth and the blocked one grant, or the zero
// Edit if none was applied. Without spec.staticAuth, the present logins stay until each server restarts.
func restrict(ctx context.Context, env step.Env, snap observe.Snapshot) (edit Edit, result Result, err error) {
	live, err := readSecret(ctx, env, snap.Cluster)
	if err != nil || live.Data[keyApplied] == nil {
		return edit, result, err
	}
	applied := &v1beta1.StaticAuth{}
	if err := json.Unmarshal(live.Data[keyApplied], applied); err != nil {
		return edit, result, fmt.Errorf("reading key %s of Secret %s: %w", keyApplied, live.Name, err)
	}

	revision := string(live.Data[keyRevision])
	record := revisionsIn(live.Data)
	cluster := snap.Cluster.DeepCopy()
	if cluster.Spec.StaticAuth == nil {
		cluster.Spec.StaticAuth = record.remainder(revision, applied)
	}
	wanted := cluster.Spec.StaticAuth
	cluster.Spec.StaticAuth = restriction{spec: cluster.Spec, mapped: mappedTypes(snap.Known())}.apply(applied)
	f, err := readFile(ctx, env, cluster, applied)
	if err != nil {
		return edit, result, err
	}

	running, _ := runningRevisions(snap)
	result.Problem = f.refuseNewLogins(wanted, record, append(running, revision))
	result.Access.Removed = Reduced(applied, f.spec.StaticAuth)
	f.applied = applied
	return Edit{file: f, live: live}, result, nil
}

// describeRefused returns a clause about the logins of the declared spec.staticAuth, which may be nil, that the file
// does not admit.
func (f file) describeRefused(declared *v1beta1.StaticAuth, servers observe.Servers) []string {
	if declared == nil {
		return nil
	}

	admitted := f.grant().Logins
	acceptsCertificates := !f.checkCertificateUsers(servers).Blocks()
	var refused []string
	for _, user := range render.StaticUsers(declared) {
		if admitted[user.Name] == "" || (user.Certificate != "" && !acceptsCertificates) {
			refused = append(refused, "user "+user.Name)
		}
	}
	if declared.TokenSecretRef.Name != "" && f.logins.token == "" {
		refused = slices.Insert(refused, 0, "the token")
	}

	if len(refused) == 0 {
		return nil
	}
	return []string{"the servers refuse " + msgfmt.Names(refused)}
}
