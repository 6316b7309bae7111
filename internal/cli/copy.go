package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/cli-runtime/pkg/resource"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cli/backups"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/operate"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func (a *app) copyCommand() *cobra.Command {
	var (
		job             backupJob
		file, overwrite string
		dryRun          bool
	)
	command := &cobra.Command{
		Use:     "copy -f FILE",
		GroupID: "operate",
		Args:    cobra.NoArgs,
		Short:   "Copy a bucket from another S3 service into a GarageBucket",
		Long: `Run the HoldfastCopy in a manifest under a new name, and follow it. Each run transfers only what has changed,
and asks before it overwrites or deletes objects. Exits with 2 unless both buckets are equal afterwards.`,
		Example: "  kubectl holdfast copy -f uploads.yaml --dry-run\n  kubectl holdfast copy -f uploads.yaml",
		RunE: a.connected(func(ctx context.Context, s *kube.Session, _ []string) error {
			object, err := a.readCopy(ctx, file, s.Namespace)
			if err != nil {
				return err
			}

			object.Spec.DryRun = object.Spec.DryRun || dryRun
			job.kind = v1alpha1.KindCopy
			job.object = object
			job.status = &object.Status.OperationStatus
			job.unblock = func(ctx context.Context) (bool, error) { return a.acknowledgeCopy(ctx, s, object, overwrite) }
			err = a.submit(ctx, s, job)
			if c := object.Status.Comparison; c.Result != "" {
				a.printer.Field(view.Plain, c.Result, fmt.Sprintf("%d same, %d missing, %d changed, %d only in Garage, "+
					"%d unreadable", c.Same, c.Missing, c.Changed, c.Extra, c.Unreadable))
				a.printer.Field(view.Yellow, "Not kept", c.NotKept)
				if c.Result != "Equal" {
					a.answerNo()
				}
			}
			return err
		}),
	}

	job.addFlags(command)
	flags := command.Flags()
	flags.StringVarP(&file, "filename", "f", "", "A HoldfastCopy manifest")
	flags.BoolVar(&dryRun, "dry-run", false, "Only compare both buckets, and check the quotas and the free space")
	flags.StringVar(&overwrite, "overwrite", "", "Overwrite and delete objects in this GarageBucket without asking")
	_ = command.MarkFlagRequired("filename") // it exists
	return a.withOutput(command)
}

// readCopy returns a new HoldfastCopy with the manifest's spec and labels, and a generated name.
func (a *app) readCopy(ctx context.Context, file, namespace string) (*v1alpha1.HoldfastCopy, error) {
	manifests, err := a.readManifests(ctx, resource.FilenameOptions{Filenames: []string{file}})
	if err != nil {
		return nil, err
	}
	if len(manifests) != 1 || manifests[0].GetKind() != v1alpha1.KindCopy {
		return nil, errors.New("the file must contain one " + v1alpha1.KindCopy)
	}

	var parsed v1alpha1.HoldfastCopy
	err = runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(manifests[0].Object, &parsed, true)
	return &v1alpha1.HoldfastCopy{Spec: parsed.Spec, ObjectMeta: metav1.ObjectMeta{
		Namespace:    cmp.Or(parsed.Namespace, namespace),
		GenerateName: cmp.Or(parsed.Name, "copy") + "-",
		Labels:       parsed.Labels,
	}}, err
}

// acknowledgeCopy obtains consent to overwrite objects in the bucket, or deletes the HoldfastCopy. It returns false
// if the copy is blocked by something else.
func (a *app) acknowledgeCopy(
	ctx context.Context, s *kube.Session, object *v1alpha1.HoldfastCopy, overwrite string,
) (bool, error) {
	asked := consent.Consent{On: object, Key: v1alpha1.AnnotationAcceptOverwrite, Token: object.Status.OverwriteToken}
	if wait.Reason(object.Status.Waits) != v1alpha1.ReasonWouldOverwrite {
		return false, nil
	}
	if asked.Given() {
		return true, nil
	}

	a.printer.Heading("DATA LOSS in GarageBucket " + object.Spec.BucketName)
	backups.PrintProblems(a.printer, "Effect", object.Status.Conflicts)
	confirmed := overwrite == object.Spec.BucketName
	if !confirmed {
		confirmed = a.confirm("overwrite")
	}
	if !confirmed {
		a.withdraw(ctx, s, object)
		return false, fmt.Errorf("%w: not confirmed, so the copy was cancelled; in a script, add --overwrite %s",
			operate.ErrRefused, object.Spec.BucketName)
	}
	return true, annotate(ctx, s, object, asked.Key, asked.Token)
}
