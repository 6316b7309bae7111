//go:build linux

// Package clients uses Garage and NATS through their Services from outside the cluster, so that no drain or restart of
// a Node disturbs it.
package clients

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/garageenv"
)

// Clients write to the GarageCluster and the NatsCluster in a test's namespace.
type Clients struct {
	*framework.Test
	// KeySecret names the Secret of a GarageKey with includeBucketName.
	KeySecret string
	// NATS names the NatsCluster, in which the clients create a stream with StreamReplicas replicas.
	NATS           string
	StreamReplicas int

	// written counts the objects and messages that have been acknowledged.
	written int
}

// UntilServing waits until both Services accept a write, and return everything that they have acknowledged before.
func (c *Clients) UntilServing(deadline time.Time) {
	c.Helper()
	g := gomega.NewWithT(c.T)
	for name, use := range map[string]func(context.Context) error{"S3": c.UseS3, "JetStream": c.useJetStream} {
		g.Eventually(func() error {
			ctx, cancel := context.WithTimeout(c.Context(), 10*time.Second)
			defer cancel()
			return use(ctx)
		}, time.Until(deadline), time.Second).Should(gomega.Succeed(), name)
	}

	g.Expect(time.Now()).To(gomega.BeTemporally("<", deadline))
	c.written++
}

func (c *Clients) serviceHost(name string) string {
	return name + "." + c.Namespace + ".svc.cluster.local"
}

// S3 returns a client of the Service, and the name of the key's bucket.
func (c *Clients) S3(ctx context.Context) (api *s3.Client, bucket *string, err error) {
	var secret corev1.Secret
	if err := c.Client.Get(ctx, client.ObjectKey{Namespace: c.Namespace, Name: c.KeySecret}, &secret); err != nil {
		return nil, nil, err
	}

	api = s3.New(s3.Options{
		Region: string(secret.Data["region"]), UsePathStyle: true, RetryMaxAttempts: 1,
		BaseEndpoint: new("http://" + c.serviceHost(garageenv.Name) + ":3900"),
		HTTPClient: awshttp.NewBuildableClient().WithTransportOptions(func(t *http.Transport) {
			t.DialContext = c.Cluster.Dial
			t.Proxy = nil
			t.DisableKeepAlives = true
		}),
		Credentials: credentials.NewStaticCredentialsProvider(
			string(secret.Data["access-key-id"]), string(secret.Data["secret-access-key"]), ""),
	})
	return api, new(string(secret.Data["bucket"])), nil
}

// UseS3 writes the next object through the Service, and reads all of them.
func (c *Clients) UseS3(ctx context.Context) error {
	api, bucket, err := c.S3(ctx)
	if err != nil {
		return err
	}

	key := func(i int) *string { return new(fmt.Sprint("object-", i)) }
	content := func(i int) string { return strings.Repeat(*key(i), 1000) } // too large for the metadata

	put := &s3.PutObjectInput{Bucket: bucket, Key: key(c.written), Body: strings.NewReader(content(c.written))}
	if _, err := api.PutObject(ctx, put); err != nil {
		return err
	}

	for i := range c.written + 1 {
		object, err := api.GetObject(ctx, &s3.GetObjectInput{Bucket: bucket, Key: key(i)})
		if err != nil {
			return err
		}
		body, err := io.ReadAll(object.Body)
		_ = object.Body.Close()
		if err != nil {
			return err
		}
		if string(body) != content(i) {
			return fmt.Errorf("%s has the wrong content", *key(i))
		}
	}
	return nil
}

// A Dialer connects a NATS client through a function.
type Dialer func(network, address string) (net.Conn, error)

// Dial implements nats.CustomDialer.
func (d Dialer) Dial(network, address string) (net.Conn, error) { return d(network, address) }

// useJetStream publishes the next message to a stream through the Service, and reads all of them.
func (c *Clients) useJetStream(ctx context.Context) error {
	dial := func(network, address string) (net.Conn, error) { return c.Cluster.Dial(ctx, network, address) }
	conn, err := nats.Connect(c.serviceHost(c.NATS), nats.SetCustomDialer(Dialer(dial)), nats.SkipHostLookup(),
		nats.NoReconnect())
	if err != nil {
		return err
	}
	defer conn.Close()

	js, err := jetstream.New(conn)
	if err != nil {
		return err
	}

	if c.written == 0 {
		config := jetstream.StreamConfig{Name: "KEPT", Subjects: []string{"kept.*"}, Replicas: c.StreamReplicas}
		if _, err := js.CreateStream(ctx, config); err != nil {
			return err
		}
	}
	if _, err := js.Publish(ctx, fmt.Sprint("kept.", c.written), []byte("message")); err != nil {
		return err
	}

	stream, err := js.Stream(ctx, "KEPT")
	if err != nil {
		return err
	}
	for i := range c.written + 1 {
		if _, err := stream.GetLastMsgForSubject(ctx, fmt.Sprint("kept.", i)); err != nil {
			return err
		}
	}
	return nil
}
