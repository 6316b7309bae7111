package cli

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/status"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// completionTimeout bounds each request for which the user's shell waits.
const completionTimeout = "5s"

// A completer returns the candidates for the next argument. It returns none on error.
type completer func(ctx context.Context, s *kube.Session, args []string) []string

// complete adapts a completer for cobra. It offers the candidates that have the prefix and are not arguments yet.
func (a *app) complete(candidates completer) cobra.CompletionFunc {
	return func(command *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		*a.kubeFlags.Timeout = completionTimeout

		var found []string
		search := a.connected(func(ctx context.Context, s *kube.Session, args []string) error {
			found = slices.DeleteFunc(candidates(ctx, s, args), func(name string) bool {
				return !strings.HasPrefix(name, prefix) || slices.Contains(args, name)
			})
			return nil
		})
		_ = search(command, args) // without a connection, there are no candidates
		return found, cobra.ShellCompDirectiveNoFileComp
	}
}

// namesOf completes object names. With several kinds, the names have the form TYPE/NAME.
func namesOf(kinds ...schema.GroupVersionKind) completer {
	return func(ctx context.Context, s *kube.Session, _ []string) (names []string) {
		for _, kind := range kinds {
			objects, _ := kube.List(ctx, s, kind, client.InNamespace(s.Namespace))
			for _, object := range objects {
				name := object.GetName()
				if len(kinds) > 1 {
					name = strings.ToLower(kind.Kind) + "/" + name
				}
				names = append(names, name)
			}
		}
		return names
	}
}

func clusterNames(ctx context.Context, s *kube.Session, args []string) []string {
	if len(args) > 0 {
		return nil
	}
	found, _ := status.Read(ctx, s, "")
	return lists.Map(found.Clusters, func(cluster status.Cluster) string { return cluster.Name })
}

// memberNames completes the members of the cluster in the first argument, or of all clusters.
func memberNames(ctx context.Context, s *kube.Session, args []string) (names []string) {
	found, _ := status.Read(ctx, s, optionalArg(args))
	for _, cluster := range found.Clusters {
		for _, member := range cluster.Members {
			names = append(names, member.Name)
		}
	}
	return names
}

func clusterThenMembers(ctx context.Context, s *kube.Session, args []string) []string {
	if len(args) == 0 {
		return clusterNames(ctx, s, args)
	}
	return memberNames(ctx, s, args)
}
