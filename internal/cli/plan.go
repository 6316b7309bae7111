package cli

import (
	"cmp"
	"context"
	"errors"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/cli-runtime/pkg/resource"

	"github.com/holdfast-dev/holdfast/internal/cli/input"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/plan"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

func (a *app) planCommand() *cobra.Command {
	var files resource.FilenameOptions
	var degraded, all bool
	planner := plan.Planner{Warn: a.warn, Progress: a.showProgress}
	command := &cobra.Command{
		Use:     "plan (-f FILE | -k DIRECTORY | OSD)",
		GroupID: "inspect",
		Short:   "Predict what applying a manifest or replacing an OSD would do",
		Long: `Predict what the operators would do if you applied the manifests: nothing, reload, restart, drain, or refuse.
The API server validates each object in a dry run, and the operators' own code decides on the live state.
The manifests can refer to each other. The worst change comes first, and unchanged objects are only counted.
For a Ceph OSD, predict its replacement, which needs the Rook toolbox. Nothing is changed.

It needs permission to get, list, create and patch the kinds in the manifests. To check a change against the servers,
it also needs the following in their namespace, and in that of a NatsConnection: get and list on Holdfast's resources,
Pods and Services, get on the Secrets with the credentials, and create on pods/portforward. For a cluster, it needs read
access to the cluster's objects, and list on the operators' Deployments. To validate what the operator would write in
a dry run, it needs create on Pods, and create and patch on Services, NetworkPolicies, Ingresses and HTTPRoutes.

Exits with 4 if a change would discard data or credentials, or withdraw a grant that is in use. Otherwise, exits with 2
if a change would be rejected or blocked, and with 3 if its effect is unknown. An AtRisk line marks an unknown effect
that may delete data. Gain and Lose lines name who gains and who loses access.`,
		Example: `  kubectl holdfast plan -f nats.yaml
  kubectl holdfast plan -k overlays/production --server-side --field-manager kustomize-controller
  kubectl holdfast plan osd.5 -n rook-ceph`,
		RunE: a.connected(func(ctx context.Context, s *kube.Session, osd []string) error {
			planner.Session = s
			if len(osd) > 0 {
				object, err := planner.PlanOSD(ctx, osd[0], degraded)
				if err != nil {
					return err
				}
				return a.reportPlan(&plan.Result{Objects: []plan.Object{object}, ShowAll: true})
			}

			documents, err := input.Read(ctx, files, a.In, *a.kubeFlags.Namespace)
			if err != nil {
				return err
			}
			return a.reportPlan(&plan.Result{Objects: planner.Plan(ctx, documents), ShowAll: all})
		}),
	}

	flags := command.Flags()
	flags.StringSliceVarP(&files.Filenames, "filename", "f", nil, "File, directory or URL, or - for standard input")
	flags.StringVarP(&files.Kustomize, "kustomize", "k", "", "Kustomization directory")
	flags.BoolVarP(&files.Recursive, "recursive", "R", false, "Read the directories in -f recursively")
	flags.BoolVar(&all, "all", false, "Describe every object, including those that do not change")
	flags.BoolVar(&planner.ServerSide, "server-side", false, "Predict a server-side apply")
	flags.StringVar(&planner.FieldManager, "field-manager", "kubectl", "Field manager for --server-side")
	flags.BoolVar(&planner.ForceConflicts, "force-conflicts", false, "With --server-side, override other field managers")
	flags.BoolVar(&degraded, "degraded", false, "For an OSD, predict a degraded replacement")

	command.Args = func(_ *cobra.Command, osd []string) error {
		hasFiles := len(files.Filenames) > 0 || files.Kustomize != ""
		onlyFiles := hasFiles && len(osd) == 0 && !degraded
		onlyOSD := !hasFiles && len(osd) == 1
		if !onlyFiles && !onlyOSD {
			return errors.New("give either manifests or one OSD, and --degraded only with an OSD")
		}
		return nil
	}
	return a.withOutput(command)
}

// reportPlan prints a plan, and sets the exit code for its worst step.
func (a *app) reportPlan(result *plan.Result) error {
	isTotal, err := result.Err()
	if isTotal {
		return err
	}

	switch {
	case result.Has(preview.Discard, preview.Revoke):
		a.exitCode = ExitLoss
	case result.Has(preview.Rejected, preview.Blocked):
		a.answerNo()
	case result.Has(preview.Unknown) && err == nil:
		a.answerUnknown()
	}
	printErr := a.print(result)
	return cmp.Or(printErr, err)
}

// readManifests returns the objects that the flags select. It fails if any document is bad.
func (a *app) readManifests(ctx context.Context, files resource.FilenameOptions) ([]*unstructured.Unstructured, error) {
	documents, err := input.Read(ctx, files, a.In, *a.kubeFlags.Namespace)
	if err != nil {
		return nil, err
	}
	return input.Objects(documents)
}
