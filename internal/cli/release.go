package cli

import (
	"context"
	"errors"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/release"
	"github.com/holdfast-dev/holdfast/internal/cli/status"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
)

// markerWarning says what a manifest that adopts a JetStream object changes for clients.
const markerWarning = "adoption adds an ownership marker to the metadata. An application that creates one of these " +
	"streams or buckets itself then fails with error 10058, and for a consumer with 10148. Leave those out, or hand " +
	"them back later with kubectl holdfast release"

func (a *app) releaseCommand() *cobra.Command {
	var cancel bool
	command := &cobra.Command{
		Use:     "release (KIND/NAME... | natsconnection/NAME STREAM[/CONSUMER]...)",
		GroupID: "operate",
		Args:    cobra.MinimumNArgs(1),
		Short:   "Hand a stream, bucket or consumer back to its application",
		Long: `Stop managing a JetStream stream, key-value bucket, object store or consumer, and remove its ownership marker.
An application can then create it at every start again. Its data and its other settings stay.

Name the resource or, if that is gone, a NatsConnection and the names on the server. The NatsConnection records the
release, so that a resource which is still in Git neither marks nor deletes the object.`,
		Example: `  kubectl holdfast release natsstream/orders natsconsumer/billing
  kubectl holdfast release natsconnection/demo ORDERS ORDERS/billing KV_settings
  kubectl holdfast release natsconnection/demo ORDERS --cancel`,
		ValidArgsFunction: a.complete(namesOf(
			natsv1beta1.GroupVersion.WithKind(natsv1beta1.KindNatsConnection),
			natsjetstream.GroupVersion.WithKind(natsjetstream.KindNatsStream),
			natsjetstream.GroupVersion.WithKind(natsjetstream.KindNatsConsumer),
			natsjetstream.GroupVersion.WithKind(natsjetstream.KindNatsKeyValue),
			natsjetstream.GroupVersion.WithKind(natsjetstream.KindNatsObjectStore))),
		RunE: a.connected(func(ctx context.Context, s *kube.Session, args []string) error {
			releaser := release.Releaser{Session: s, Printer: a.printer}
			targets, err := releaseTargets(ctx, releaser, args)
			if err != nil {
				return err
			}

			act := releaser.Release
			if cancel {
				act = releaser.Cancel
			}
			for _, target := range targets {
				if err := act(ctx, target); err != nil {
					return err
				}
			}
			return nil
		}),
	}

	command.Flags().BoolVar(&cancel, "cancel", false, "Let resources manage and mark the objects again")
	return command
}

// releaseTargets resolves the arguments of release.
func releaseTargets(ctx context.Context, releaser release.Releaser, args []string) ([]release.Target, error) {
	var targets []release.Target
	if kind, name := status.SplitRef(args[0]); kind == "natsconnection" {
		if len(args) == 1 {
			return nil, errors.New("specify the streams and consumers after the NatsConnection, as STREAM[/CONSUMER]")
		}

		connection := client.ObjectKey{Namespace: releaser.Session.Namespace, Name: name}
		for _, path := range args[1:] {
			targets = append(targets, release.Target{Connection: connection, Path: managed.Path(path)})
		}
		return targets, nil
	}

	for _, ref := range args {
		kind, name := status.SplitRef(ref)
		target, err := releaser.TargetOf(ctx, kind, name)
		if err != nil {
			return nil, err
		}
		targets = append(targets, target)
	}
	return targets, nil
}
