// Package recovery rebuilds the resources, identities and data of a lost Kubernetes cluster from its manifests and
// backups. It keeps no journal: each step finds what an earlier attempt has done.
package recovery

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	authv1beta1 "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/backup/identities"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/operate"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

// A Recovery is one attempt.
type Recovery struct {
	Session   *kube.Session
	Printer   *view.Printer
	Manifests []*unstructured.Unstructured
	// These are the command's flags.
	Previous, Copies string
	Runs, Identities map[string]string
	Skip             []string
	Rehearsal        bool
	// Confirm asks the user to type a text. Follow waits until a restore has completed, and Withdraw deletes one.
	Confirm  func(text string) bool
	Follow   func(context.Context, *v1alpha1.HoldfastRestore) error
	Withdraw func(*v1alpha1.HoldfastRestore)

	// places has the file and the line of each manifest.
	places  map[*unstructured.Unstructured]string
	folders []folder
	// identities are the Secrets that must be in use in the end, and secrets those among them to create.
	identities, secrets []corev1.Secret
	// problems has what the resources and the restored items lack after the restore.
	problems []string
	// coverage has what the backups restore, and what their schedules select.
	coverage coverage
}

func refuse(format string, args ...any) error {
	return fmt.Errorf("%w: %s", operate.ErrRefused, fmt.Sprintf(format, args...))
}

// Run recovers. Before it has consent, it creates only the namespaces and what the Jobs need to read the backups.
func (r *Recovery) Run(ctx context.Context) error {
	steps := []func(context.Context) error{
		r.checkManifests,
		r.checkControllers,
		r.readBackups,
		r.reportMissingCopies,
		r.planIdentities,
		r.askConsent,
		r.restoreIdentities,
		r.startServers,
		r.restoreData,
		r.applyStreams,
		r.checkResult,
	}

	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	if !r.Rehearsal {
		r.Printer.Heading("Applying the schedules and the applications")
		if err := r.apply(ctx, finished, applications); err != nil {
			return err
		}
	}
	if len(r.problems) > 0 {
		return refuse("the backups are restored, but the recovery is not complete. See the lines that start with Missing")
	}

	r.Printer.Field(view.Green, "Done", "The recovery is complete. The status command shows what remains.")
	return nil
}

// planIdentities chooses the Secrets to create. It never replaces one.
func (r *Recovery) planIdentities(ctx context.Context) error {
	r.Printer.Heading("Identities")
	// A namespace can have several schedules. Its newest copy has the most revocations.
	slices.SortStableFunc(r.folders, func(a, b folder) int { return cmp.Compare(a.secretsRun, b.secretsRun) })
	newest := map[string]corev1.Secret{}
	for _, f := range r.folders {
		for _, secret := range f.secrets.Items {
			secret.Namespace = f.schedule.Namespace // the writer of one backup must not reach other namespaces
			newest[nameOf(&secret)] = secret
		}
	}

	for _, name := range slices.Sorted(maps.Keys(newest)) {
		if err := r.planSecret(ctx, newest[name]); err != nil {
			return err
		}
	}

	all := slices.Collect(maps.Values(newest))
	for _, m := range r.Manifests {
		isSaved := slices.ContainsFunc(all, func(secret corev1.Secret) bool { return identities.Owns(m, &secret) })
		needsSavedKeys := slices.Contains(identities.Kinds, m.GroupVersionKind()) && m.GetKind() != authv1beta1.KindNatsUser
		if !isSaved && needsSavedKeys {
			r.Printer.Field(view.Red, "Not restored", m.GetKind()+" "+nameOf(m)+" gets new keys, unless you supply them.")
		}
	}

	r.Printer.Field(view.Green, "To restore", fmt.Sprintf("%d Secrets", len(r.secrets)))
	return nil
}

func (r *Recovery) planSecret(ctx context.Context, secret corev1.Secret) error {
	if why := identities.WhyWithheld(&secret, r.Manifests); why != "" {
		r.Printer.Field(view.Yellow, "Left out", "Secret "+nameOf(&secret)+", because "+why+".")
		return nil
	}

	r.identities = append(r.identities, secret)
	var existing corev1.Secret
	err := r.Session.Get(ctx, client.ObjectKeyFromObject(&secret), &existing)
	switch {
	case secret.Type == corev1.SecretTypeServiceAccountToken || secret.Type == corev1.SecretTypeBootstrapToken:
		return refuse("the backup was tampered with: Secret %s is a Kubernetes token", nameOf(&secret))
	case apierrors.IsNotFound(err):
		r.secrets = append(r.secrets, secret)
	case err != nil:
		return err
	case !bytes.Equal(existing.Data["seed"], secret.Data["seed"]):
		return refuse("Secret %s has another seed than the backup. If the manifests were applied too early and nothing "+
			"uses this cluster yet, suspend GitOps, delete namespace %s, and run this command again",
			nameOf(&secret), secret.Namespace)
	case !maps.EqualFunc(existing.Data, secret.Data, bytes.Equal):
		r.Printer.Field(view.Yellow, "Kept", "Secret "+nameOf(&secret)+" exists, and differs from the backup.")
	}
	return nil
}

// checkHolder refuses to restore the backups of a schedule that runs in this Kubernetes cluster, as one does after an
// attempt that has reached the applications. The previous clusters are then those that the schedule names.
func (r *Recovery) checkHolder(ctx context.Context, f *folder) error {
	f.previous = string(owner.ParseCluster(f.found.OwnerCluster))
	own, err := owner.ReadCluster(ctx, r.Session)
	if err != nil {
		return err
	}
	if f.previous != string(own) {
		return nil
	}

	if r.Rehearsal {
		return refuse("this Kubernetes cluster wrote the backups, so rehearse in another")
	}
	live := &v1alpha1.HoldfastBackupSchedule{}
	err = r.Session.Get(ctx, client.ObjectKeyFromObject(f.schedule), live)
	if err == nil && len(f.found.Items) > 0 {
		return refuse("schedule %[1]s already backs up this Kubernetes cluster, whose data may be in use. To finish an "+
			"earlier recovery, add --skip %[1]s. To bring back data, use the restore command", nameOf(live))
	}

	r.Printer.Field(view.Red, "Warning", "This is the Kubernetes cluster that wrote the backups. Check your context.")
	f.previous = cmp.Or(consent.Value(live, owner.AnnotationPreviousCluster), f.previous)
	return client.IgnoreNotFound(err)
}

// union merges two comma-separated lists.
func union(a, b string) string {
	entries := strings.Fields(strings.ReplaceAll(a+","+b, ",", " "))
	return strings.Join(sets.List(sets.New(entries...)), ",")
}

// askConsent requires the ID of the previous Kubernetes cluster, from --previous-cluster or else from a prompt.
func (r *Recovery) askConsent(context.Context) error {
	var holders string
	for _, f := range r.folders {
		holders = union(holders, f.previous)
	}

	previous := cmp.Or(holders, r.Previous)
	if previous == "" {
		return refuse("no backup was found. To go on, add --previous-cluster with the ID of the lost cluster")
	}

	r.Printer.Heading("These backups are from Kubernetes cluster " + previous)
	if !r.Rehearsal {
		r.Printer.Field(view.Red, "Effect", "This cluster reclaims its backup folders, and its objects on external "+
			"servers. If that cluster is still in use, add --rehearsal.")
	}

	r.Printer.Field(view.Yellow, "Warning", "A declared user or key gets the credentials that it had at the time of the "+
		"backup. If you have revoked those since by deleting it or its Secret, do that again afterwards.")
	confirmed := r.Previous == previous
	if r.Previous == "" {
		confirmed = r.Confirm(previous)
	}
	if !confirmed {
		return refuse("not confirmed, so nothing was restored; in a script, add --previous-cluster %s", previous)
	}

	r.Previous = previous
	return nil
}

func (r *Recovery) restoreIdentities(ctx context.Context) error {
	r.Printer.Heading("Restoring the identities")
	for _, secret := range r.secrets {
		if err := r.Session.Create(ctx, &secret); err != nil {
			return err
		}
	}
	return nil
}

func (r *Recovery) restoreData(ctx context.Context) error {
	var failed error
	var incomplete []string
	for _, f := range r.folders {
		if len(f.found.Items) == 0 {
			continue
		}

		r.Printer.Heading("Restoring the data of " + nameOf(f.schedule))
		if err := r.restore(ctx, f); err != nil {
			failed = errors.Join(failed, err)
			incomplete = append(incomplete, nameOf(f.schedule))
		}
	}
	if failed != nil {
		return refuse("%v. The schedules and the applications are not applied. Fix the cause and run this command again, "+
			"or go on with what is restored by adding --skip %s", failed, strings.Join(incomplete, ","))
	}
	return nil
}

func nameOf(object client.Object) string { return client.ObjectKeyFromObject(object).String() }
