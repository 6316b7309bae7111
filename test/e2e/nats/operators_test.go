//go:build linux && e2e

package nats_test

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/cluster"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/clients"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// TestFrozenClusterDelaysNoOtherNatsOperator runs two NatsOperators in two namespaces, with no chart value that names
// either.
func TestFrozenClusterDelaysNoOtherNatsOperator(t *testing.T) {
	tier.FullOnly(t)
	staging := faults.Start(t, framework.NATS())
	ctx := staging.Context()
	staging.Must(staging.Use(ctx, staging.System.With("auth")))
	production := staging.Beside(staging.System)
	for _, f := range []*framework.Test{staging, production} {
		f.ApplyManifest("auth-operator.yaml")
	}

	frozenClient := connectShop(staging)
	conn := connectShop(production)
	pods, err := staging.Pods(ctx, staging.Namespace, "demo")
	staging.Must(err)
	pod := &slices.Collect(maps.Values(pods))[0] // the only one

	if cluster.SignalContainer(pod, "nats", unix.SIGSTOP) == 0 {
		t.Fatalf("Pod %q has no server to freeze", pod.Name)
	}
	defer cluster.SignalContainer(pod, "nats", unix.SIGCONT)
	kubectlIn(staging, "delete", "natsuser/shop", "--wait=false")

	closed := make(chan struct{})
	conn.SetClosedHandler(func(*nats.Conn) { close(closed) })
	begin := time.Now()
	deadline := time.After(10 * time.Second)
	kubectlIn(production, "delete", "natsuser/shop", "--wait=false")
	select {
	case <-closed:
		t.Log("The deleted user was disconnected after", time.Since(begin))
	case <-deadline:
		t.Fatal("The deleted user is still connected after ten seconds.")
	}

	kubectlIn(production, "wait", "--timeout=1m", "--for=delete", "natsuser/shop")
	kubectlIn(staging, "get", "natsuser/shop") // its revocation is not complete

	cluster.SignalContainer(pod, "nats", unix.SIGCONT)
	kubectlIn(staging, "wait", "--timeout=2m", "--for=delete", "natsuser/shop")
	staging.Must(framework.Until(ctx, 10*time.Second, "the thawed server to disconnect its user",
		func(context.Context) (bool, string) { return frozenClient.IsClosed(), frozenClient.Status().String() }))
}

func kubectlIn(f *framework.Test, args ...string) {
	f.Helper()
	_, err := f.Kubectl(f.Context(), append(args, "--namespace", f.Namespace)...)
	f.Must(err)
}

// connectShop returns a connection of the user shop that has sent and received a message.
func connectShop(f *framework.Test) *nats.Conn {
	f.Helper()
	f.UpToDate(3 * time.Minute)
	kubectlIn(f, "wait", "--timeout=2m", "--for=condition=Distributed", "natsaccount/orders")
	kubectlIn(f, "wait", "--timeout=1m", "--for=condition=Ready", "natsuser/shop")

	secret := &corev1.Secret{}
	f.Must(f.Client.Get(f.Context(), client.ObjectKey{Namespace: f.Namespace, Name: "shop-creds"}, secret))
	dial := func(network, address string) (net.Conn, error) { return f.Cluster.Dial(f.Context(), network, address) }
	var conn *nats.Conn
	f.Must(framework.Until(f.Context(), time.Minute, "the user to log in", func(context.Context) (bool, string) {
		var err error
		conn, err = nats.Connect("demo."+f.Namespace+".svc."+f.Cluster.Domain(), nats.SkipHostLookup(), nats.NoReconnect(),
			nats.SetCustomDialer(clients.Dialer(dial)), nats.UserCredentialBytes(secret.Data["user.creds"]))
		return err == nil, fmt.Sprint(err)
	}))
	f.Cleanup(conn.Close)

	messages, err := conn.SubscribeSync("echo")
	f.Must(err)
	f.Must(conn.Publish("echo", nil))
	_, err = messages.NextMsg(time.Minute)
	f.Must(err)
	return conn
}
