package accounts

import (
	"context"
	"encoding/json"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// secretGrace is how long a Secret can be missing before servers restart to end its login. Tools replace a Secret by
// deleting and creating it, which would otherwise restart every server twice.
const secretGrace = time.Minute

// gateGrace waits one minute for a missing Secret of spec.staticAuth to return, before servers that cannot reload
// their logins are restarted.
var gateGrace = wait.Gate{Name: "SecretReturned", Patience: wait.Brief, Reason: v1beta1.ReasonSecretNotReady}

// awaitsSecret reports whether the present revision must stay, because the servers would restart for f, which only
// lacks logins whose Secrets have just gone missing. It records since when.
func (r revisions) awaitsSecret(present string, f file, now time.Time) bool {
	old := r[present]
	next := f.grant()
	onlyLacksSecrets := old.Auth != nil && equality.Semantic.DeepEqual(old.Auth, next.Auth) &&
		len(next.Logins) < len(old.Logins) && old.hasLoginsOf(next) && len(f.logins.problems) > 0
	if !onlyLacksSecrets {
		return false
	}

	if old.MissingSince.IsZero() {
		old.MissingSince = metav1.NewTime(now)
		r[present] = old
	}
	return now.Sub(old.MissingSince.Time) < secretGrace
}

// postponed returns the wait for the logins whose end awaitsSecret postpones.
func (l logins) postponed() wait.Wait {
	return gateGrace.Closed(msgfmt.Reasons(l.problems) + ". If that lasts a minute, the servers restart to end the login")
}

// recordGrace writes only the record of the revisions.
func recordGrace(ctx context.Context, env step.Env, live *corev1.Secret, history revisions) error {
	record, _ := json.Marshal(history) // strings, a time, and a spec that was decoded from JSON
	if env.DryRun || string(record) == string(live.Data[keyRevisions]) {
		return nil
	}
	set := func(secret *corev1.Secret) { secret.Data[keyRevisions] = record }
	_, err := apply.Patch(ctx, env.Client, live, set, client.FieldOwner(env.Applier.Owner))
	return err
}
