package cli

import (
	"cmp"
	"context"
	"errors"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/cli-runtime/pkg/resource"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/nack"
)

func (a *app) importCommand() *cobra.Command {
	var files resource.FilenameOptions
	var options nack.Options
	fromCluster := a.connected(func(ctx context.Context, s *kube.Session, _ []string) error {
		objects, err := listNACK(ctx, s)
		if err != nil {
			return err
		}
		return a.importNACK(objects, options)
	})

	command := &cobra.Command{
		Use:     "import nack [-f FILE]",
		GroupID: "inspect",
		Short:   "Convert NACK's objects to manifests that adopt their streams",
		Long: `Print manifests for NACK's Streams, Consumers, KeyValues, ObjectStores and Accounts, from files or from the
cluster. Applying them adopts the existing objects with the same settings. Nothing is changed, and no Secret is read.

NACK deletes a stream when you delete its object. Follow the handover order in docs/how-to/jetstream-adopt.md.

Exits with 2 if an object or a field was not converted. Standard error lists each one.`,
		Example: `  kubectl holdfast import nack -A --nats-url nats://nats.nats.svc:4222 > holdfast.yaml
  helm template orders ./chart | kubectl holdfast import nack -f -`,
		ValidArgs: []string{"nack"},
		Args:      cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs),
		RunE: func(command *cobra.Command, args []string) error {
			if len(files.Filenames) == 0 {
				return fromCluster(command, args)
			}

			objects, err := a.readManifests(command.Context(), files)
			if err != nil {
				return err
			}
			for _, object := range objects {
				object.SetNamespace(cmp.Or(object.GetNamespace(), *a.kubeFlags.Namespace))
			}
			return a.importNACK(objects, options)
		},
	}

	flags := command.Flags()
	flags.StringSliceVarP(&files.Filenames, "filename", "f", nil, "File, directory or URL, or - for standard input")
	flags.BoolVarP(&files.Recursive, "recursive", "R", false, "Read the directories in -f recursively")
	flags.BoolVarP(&a.allNamespaces, "all-namespaces", "A", false, "Without -f, read every namespace")
	flags.StringVar(&options.URL, "nats-url", "", "The server URL in NACK's -s flag, for objects that name no server")
	flags.StringVar(&options.Connection, "connection", "nats", "Name of the NatsConnection that replaces NACK's flags")
	flags.BoolVar(&options.CreateMissing, "create-missing", false, "Use adoptionPolicy AdoptOrCreate instead of Adopt")
	return a.withOutput(command)
}

func (a *app) importNACK(objects []*unstructured.Unstructured, options nack.Options) error {
	result, err := nack.Convert(objects, options)
	if err != nil {
		return err
	}

	for _, warning := range result.Warnings {
		a.warn(warning)
	}
	for _, omitted := range result.Omitted {
		a.note("Not converted: " + omitted)
	}
	if len(result.Manifests) > 0 {
		a.warn(markerWarning)
	}
	if len(result.Omitted) > 0 {
		a.answerNo()
	}
	return a.printManifests(result.Manifests)
}

// listNACK reads NACK's objects. Its earlier releases have fewer kinds.
func listNACK(ctx context.Context, s *kube.Session) ([]*unstructured.Unstructured, error) {
	var objects []*unstructured.Unstructured
	for _, kind := range nack.Kinds {
		found, err := kube.List(ctx, s, nack.GroupVersion.WithKind(kind), client.InNamespace(s.Namespace))
		if meta.IsNoMatchError(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		for i := range found {
			objects = append(objects, &found[i])
		}
	}

	if len(objects) == 0 {
		return nil, errors.New("found no objects of NACK: check the context and the namespace, or use -A or -f")
	}
	return objects, nil
}
