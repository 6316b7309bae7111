package mistakes

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/nats-io/nats.go/jetstream"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/test/support/inventory"
)

// A stream is written by a login that may do everything in its account.
type stream struct {
	login                   *login
	name, subject, consumer string
}

var streams = []stream{
	{login: admin, name: "orders", subject: "orders.new", consumer: "worker"},
	{login: app, name: "events", subject: "events", consumer: "indexer"},
	{login: sales, name: "sales", subject: "sales.opened"},
}

var bucketWriters = map[string]*login{"data": writer, website: writer, "uploads": uploader}

// write adds to every stream and bucket, and moves every consumer.
func (in *Installation) write(ctx context.Context) error {
	content := fmt.Sprint("written in round ", in.writes)
	for _, target := range streams {
		s, err := in.open(ctx, target.login)
		if err == nil {
			err = s.useNATS(ctx, func(ctx context.Context, js jetstream.JetStream) error {
				return target.write(ctx, js, []byte(content))
			})
		}
		if err != nil {
			return fmt.Errorf("stream %s: %w", target.name, err)
		}
	}

	for bucket, l := range bucketWriters {
		s, err := in.open(ctx, l)
		if err == nil {
			_, err = s.s3().PutObject(ctx, &s3.PutObjectInput{Bucket: &bucket, Key: new(page), Body: strings.NewReader(content)})
		}
		if err != nil {
			return fmt.Errorf("bucket %s: %w", bucket, err)
		}
	}
	return nil
}

func (s stream) write(ctx context.Context, js jetstream.JetStream, content []byte) error {
	subjects := []string{s.subject, s.subject}
	if s.login == admin {
		subjects = append(subjects, "$KV.settings.key")
	}
	for _, subject := range subjects {
		if _, err := js.Publish(ctx, subject, content); err != nil {
			return err
		}
	}
	if s.consumer == "" {
		return nil
	}

	consumer, err := js.Consumer(ctx, s.name, s.consumer)
	if err != nil {
		return err
	}
	message, err := consumer.Next(jetstream.FetchContext(ctx))
	if err != nil {
		return err
	}
	return message.DoubleAck(ctx)
}

// takeInventory names each current Garage key after its login, because a revoked one is issued anew.
func (in *Installation) takeInventory(ctx context.Context) (inventory.Inventory, error) {
	found := inventory.Inventory{}
	for _, target := range streams {
		s, err := in.open(ctx, target.login)
		if err == nil {
			err = s.useNATS(ctx, func(ctx context.Context, js jetstream.JetStream) error {
				return found.AddStreams(ctx, target.name, js)
			})
		}
		if err != nil {
			return nil, err
		}
	}

	var token corev1.Secret
	tokenErr := in.Client.Get(ctx, secretIn(Platform, "garage-admin"), &token)
	garageErr := found.AddGarage(ctx, inventory.Garage{
		Admin: adminURL, S3: s3URL, Token: string(token.Data["admin-token"]), Client: in.httpClient(),
	})
	current, err := in.readAllCredentials(ctx)
	if err := errors.Join(tokenErr, garageErr, err); err != nil {
		return nil, err
	}

	var names []string
	for _, l := range []*login{writer, reader, uploader} {
		id := current[l.name].identity(l)
		delete(found, "garage/key/"+id+"/secret")
		names = append(names, id, l.name)
	}

	named := inventory.Inventory{}
	for path, description := range found {
		named[strings.NewReplacer(names...).Replace(path)] = description
	}
	return named, nil
}

// checkInventory returns an error if the servers do not have what they had before the mistake.
func (in *Installation) checkInventory(ctx context.Context, touched []string) error {
	after, err := in.takeInventory(ctx)
	if err != nil {
		return err
	}

	before := maps.Clone(in.before)
	for _, s := range streams {
		if slices.Contains(touched, "NatsConsumer/"+s.consumer) { // a pruned consumer starts again
			position := fmt.Sprintf("nats/%s/stream/%[1]s/consumer/%s/position", s.name, s.consumer)
			before[position] = after[position]
		}
	}

	// A mistyped name creates an empty stream or bucket, which the default deletion policy retains.
	maps.DeleteFunc(after, func(path, _ string) bool {
		_, existed := before[path]
		return !existed && !strings.HasPrefix(path, "garage/key/") && !strings.Contains(path, "/consumer/")
	})
	if diff := inventory.Diff(before, after); diff != "" {
		return fmt.Errorf("the inventory has changed:\n%s", diff)
	}
	return nil
}
