package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/run"
	"github.com/holdfast-dev/holdfast/internal/cli/status"
)

func (a *app) runCommand() *cobra.Command {
	var connection string
	command := &cobra.Command{
		Use:     "run (garagekey | natsuser | natsconnection)/NAME -- COMMAND [ARGUMENT...]",
		GroupID: "operate",
		Args: func(command *cobra.Command, args []string) error {
			if command.ArgsLenAtDash() != 1 || len(args) < 2 {
				return errors.New("specify one login, and then -- and a command")
			}
			return nil
		},
		Short: "Run an S3 or NATS client with a login, through a tunnel",
		Long: `Run a local command with the credentials of a GarageKey, a NatsUser or a NatsConnection. A local port
leads to the servers while the command runs. You need the permission to read the login's Secret, and to forward ports
to the servers' Pods.

The command gets the environment variables that the AWS CLI, rclone and the NATS CLI read. rclone has the remote
"garage:". No credential is written to a file. Exits with the exit code of the command.`,
		Example: `  kubectl holdfast run garagekey/app -- aws s3 ls
  kubectl holdfast run garagekey/app -- rclone ls garage:uploads
  kubectl holdfast run natsuser/app -- nats stream ls
  kubectl holdfast run natsconnection/demo -- bash`,
		ValidArgsFunction: a.complete(namesOf(
			garagev1beta1.GroupVersion.WithKind(garagev1beta1.KindGarageKey),
			natsauth.GroupVersion.WithKind(natsauth.KindNatsUser),
			natsv1beta1.GroupVersion.WithKind(natsv1beta1.KindNatsConnection))),
		RunE: a.connected(func(ctx context.Context, s *kube.Session, args []string) error {
			client := &run.Client{Session: s, Warn: a.warn}
			defer client.Close()
			err := logIn(ctx, client, args[0], connection)
			if kube.IsDenied(err) {
				return fmt.Errorf("this command needs the login's Secret and port forwarding to the servers: %w", err)
			}
			if err != nil {
				return err
			}

			a.exitCode, err = client.Execute(ctx, args[1:], a.IOStreams)
			return err
		}),
	}

	command.Flags().StringVar(&connection, "connection", "",
		"NatsConnection with the address and the TLS settings for a NatsUser (default: found through its account)")
	return command
}

func logIn(ctx context.Context, client *run.Client, ref, connection string) error {
	kind, name := status.SplitRef(ref)
	switch {
	case connection != "" && kind != "natsuser":
		return errors.New("--connection applies only to a natsuser")
	case name == "":
		return fmt.Errorf("%q has no name", ref)
	case kind == "garagekey":
		return client.UseGarageKey(ctx, name)
	case kind == "natsuser":
		return client.UseNATSUser(ctx, name, connection)
	case kind == "natsconnection":
		return client.UseNATSConnection(ctx, name)
	}
	return fmt.Errorf("%q is no login: use garagekey/NAME, natsuser/NAME or natsconnection/NAME", ref)
}
