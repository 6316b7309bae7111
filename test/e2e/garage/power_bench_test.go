//go:build linux && e2e

package garage_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

const (
	// Clients run for powerLossAfter, and then for long enough that five pings fail.
	powerLossAfter = 5 * time.Second
	clientPeriod   = powerLossAfter + 95*time.Second

	uploadSize, uploadInterval = 32 << 20, 6 * time.Second
	smallSize, smallInterval   = 16 << 10, 500 * time.Millisecond
)

// A writer puts and gets one object repeatedly through one member, with the SDK's default retries and timeouts.
type writer struct {
	metric   string
	client   *s3.Client
	bucket   string
	size     int
	interval time.Duration
}

// powerLoss kills a Kubernetes node that runs a member of two clusters, one of them with network.tcpRetries. It reports
// the longest time that a request through a surviving member took, and the time of the catch-up afterwards.
func (k kubelets) powerLoss() {
	var nodes corev1.NodeList
	must.Succeed(k, k.env.Client.List(k.ctx, &nodes))
	victim := nodes.Items[0].Name
	clusters := map[string]kubelets{}
	for name, network := range map[string]string{"default": "{}", "tcpRetries": "{tcpRetries: 4}"} {
		clusters[name] = k.create("bench-power-loss.yaml", "$NETWORK", network,
			"$NODE1", victim, "$NODE2", nodes.Items[1].Name, "$NODE3", nodes.Items[2].Name)
	}
	var writers []writer
	for name, c := range clusters {
		c.untilReady()
		writers = append(writers, c.writers(name)...)
	}

	var (
		running sync.WaitGroup
		mu      sync.Mutex
		longest = map[string]time.Duration{}
	)
	ctx, cancel := context.WithTimeout(k.ctx, 12*time.Minute)
	defer cancel()

	for i, w := range writers {
		running.Go(func() {
			pause, err := w.run(ctx, fmt.Sprint("object-", i))
			if err != nil {
				k.Errorf("%s: err = %v, want nil", w.metric, err)
			}
			k.Logf("%s: the longest request took %s", w.metric, pause)
			mu.Lock()
			defer mu.Unlock()
			longest[w.metric] = max(longest[w.metric], pause)
		})
	}

	<-time.After(powerLossAfter)
	err := k.env.Cluster.KillNode(ctx, victim)
	running.Wait()
	must.Succeed(k, err)
	for metric, pause := range longest {
		k.report(pause.Seconds(), metric)
	}

	clusters["default"].catchUp(victim)
}

// catchUp starts a Kubernetes node under writes. It reports the time until FullyReplicated, for which check-node waits.
func (k kubelets) catchUp(node string) {
	ctx, cancel := context.WithCancel(k.ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	w := k.writers("")[0]
	running.Go(func() {
		for ctx.Err() == nil {
			_, _ = w.run(ctx, "meanwhile") // powerLoss has judged the requests
		}
	})

	start := time.Now()
	must.Succeed(k, k.env.Cluster.StartNode(k.ctx, node))
	_, err := k.env.UntilGarage(k.ctx, 25*time.Minute, k.namespace, "fully replicated",
		func(garage *v1beta2.GarageCluster) (bool, string) {
			found := meta.FindStatusCondition(garage.Status.Conditions, v1beta2.ConditionFullyReplicated)
			return found != nil && found.Status == metav1.ConditionTrue, fmt.Sprint(found)
		})
	must.Succeed(k, err)
	k.report(time.Since(start).Seconds(), "catch-up-s")
}

// writers returns a writer of small objects for each surviving member, and one uploader.
func (k kubelets) writers(name string) []writer {
	k.Helper()
	secret := k.credentials()
	var writers []writer
	for _, member := range []string{"near", "far"} {
		pod := k.pods()[member+"-0"]
		writers = append(writers, writer{
			metric:   name + "-small-s",
			bucket:   string(secret["bucket"]),
			size:     smallSize,
			interval: smallInterval,
			client: s3.New(s3.Options{
				Region:       string(secret["region"]),
				UsePathStyle: true,
				BaseEndpoint: new("http://" + net.JoinHostPort(pod.Status.PodIP, "3900")),
				HTTPClient: awshttp.NewBuildableClient().WithTransportOptions(func(t *http.Transport) {
					t.DialContext = k.env.Cluster.Dial
					t.Proxy = nil
				}),
				Credentials: credentials.NewStaticCredentialsProvider(
					string(secret["access-key-id"]), string(secret["secret-access-key"]), ""),
			}),
		})
	}

	uploader := writers[0]
	uploader.metric = name + "-upload-s"
	uploader.size = uploadSize
	uploader.interval = uploadInterval
	return append(writers, uploader)
}

// run returns the longest time from the first attempt of a request until one succeeded.
func (w writer) run(ctx context.Context, key string) (longest time.Duration, err error) {
	body := make([]byte, w.size)
	put := func() error {
		_, _ = rand.Read(body) // never fails
		_, err := w.client.PutObject(ctx, &s3.PutObjectInput{Bucket: &w.bucket, Key: &key, Body: bytes.NewReader(body)})
		return err
	}
	get := func() error {
		object, err := w.client.GetObject(ctx, &s3.GetObjectInput{Bucket: &w.bucket, Key: &key})
		if err != nil {
			return err
		}
		_, err = io.Copy(io.Discard, object.Body)
		return errors.Join(err, object.Body.Close())
	}

	tick := time.NewTicker(w.interval)
	defer tick.Stop()
	for end := time.Now().Add(clientPeriod); time.Now().Before(end); <-tick.C {
		for _, request := range []func() error{put, get} {
			start := time.Now()
			for err := request(); err != nil; err = request() {
				if ctx.Err() != nil {
					return time.Since(start), err
				}
				<-time.After(smallInterval)
			}
			longest = max(longest, time.Since(start))
		}
	}
	return longest, nil
}
