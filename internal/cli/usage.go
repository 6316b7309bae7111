package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/usage"
)

func (a *app) usageCommand() *cobra.Command {
	command := &cobra.Command{
		Use:     "usage",
		GroupID: "inspect",
		Args:    cobra.ExactArgs(0),
		Short:   "Show how much each namespace and NATS account stores",
		Long: `Query the Garage and NATS servers, and compare what each namespace and account stores with the limits of its
grants and account. Also list the buckets, keys and streams that no resource declares, such as those that a deleted
namespace has left behind. In the namespace of a cluster, this includes all of the cluster's tenants.

Exits with 3 if a server that the namespace uses did not answer, or if nothing was found.`,
		Example: `  kubectl holdfast usage --all-namespaces
  kubectl holdfast usage --namespace team-a -o json`,
		RunE: a.connected(func(ctx context.Context, s *kube.Session, _ []string) error {
			found, err := usage.Read(ctx, s)
			if err != nil {
				return err
			}

			if found.IsEmpty() {
				a.noteEmpty("buckets, keys, streams or accounts", s, found.IsIncomplete())
			}
			if found.IsEmpty() || len(found.Failures) > 0 {
				a.answerUnknown()
			}
			return a.print(found)
		}),
	}

	command.Flags().BoolVarP(&a.allNamespaces, "all-namespaces", "A", false, "Include all namespaces")
	return a.withOutput(command)
}
