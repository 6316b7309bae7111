package cli

import (
	"context"

	"github.com/spf13/cobra"
	"k8s.io/cli-runtime/pkg/resource"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cli/input"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/recovery"
)

func (a *app) recoverCommand() *cobra.Command {
	var (
		files             resource.FilenameOptions
		r                 recovery.Recovery
		overwrite, accept []string
	)
	command := &cobra.Command{
		Use:     "recover (-f FILE | -k DIRECTORY)",
		GroupID: "operate",
		Args:    cobra.NoArgs,
		Short:   "Rebuild everything from manifests and backups after a total loss",
		Long: `Read the backups of every schedule in the manifests, and ask for the previous Kubernetes cluster's
ID. Then restore the identities, apply the servers and their resources, and restore the data. The schedules and your
applications are applied last. It needs permission to apply the manifests, and to read and create Secrets.

If it is interrupted, run it again. Exits with 2 if anything is not restored, including a declared stream or bucket
that no schedule excludes by name.`,
		Example: "  kubectl holdfast recover -k clusters/production",
		RunE: a.connected(func(ctx context.Context, s *kube.Session, _ []string) error {
			documents, err := input.Read(ctx, files, a.In, *a.kubeFlags.Namespace)
			if err != nil {
				return err
			}
			if err := r.Load(documents); err != nil {
				return err
			}

			r.Session = s
			r.Printer = a.printer
			r.Confirm = a.confirm
			r.Follow = func(ctx context.Context, restore *v1alpha1.HoldfastRestore) error {
				job := backupJob{kind: v1alpha1.KindRestore, object: restore, status: &restore.Status.OperationStatus}
				job.unblock = func(ctx context.Context) (bool, error) { return a.acknowledge(ctx, s, restore, overwrite, accept) }
				if !restore.Spec.DryRun {
					defer job.printResult(a.printer)
				}
				return a.followJob(ctx, s, job, a.printer)
			}
			r.Withdraw = func(restore *v1alpha1.HoldfastRestore) { a.withdraw(ctx, s, restore) }
			return r.Run(ctx)
		}),
	}

	flags := command.Flags()
	flags.StringSliceVarP(&files.Filenames, "filename", "f", nil, "File, directory or URL, or - for standard input")
	flags.StringVarP(&files.Kustomize, "kustomize", "k", "", "Kustomization directory")
	flags.BoolVarP(&files.Recursive, "recursive", "R", false, "Read the directories in -f recursively")
	flags.StringVar(&r.Previous, "previous-cluster", "", "ID of the Kubernetes cluster that this one replaces")
	flags.BoolVar(&r.Rehearsal, "rehearsal", false, "Reclaim nothing, and apply neither schedules nor applications")
	flags.StringVar(&r.Copies, "copies", "", "For items that vanished or shrank: BeforeLoss or Newest")
	flags.StringToStringVar(&r.Runs, "run", nil, "Restore the data of this run: NAMESPACE/SCHEDULE=RUN")
	flags.StringToStringVar(&r.Identities, "identities", nil, "Like --run, for the identities. RUN can be none")
	flags.StringSliceVar(&r.Skip, "skip", nil, "Restore no data of this schedule: NAMESPACE/SCHEDULE")
	flags.StringArrayVar(&overwrite, "overwrite", nil, "Overwrite this stream or bucket without asking: SOURCE/NAME")
	flags.StringArrayVar(&accept, "accept", nil, "Accept that this stream loses or repeats messages: SOURCE/NAME")
	command.MarkFlagsOneRequired("filename", "kustomize")
	return command
}
