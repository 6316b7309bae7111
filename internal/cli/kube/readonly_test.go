package kube

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	corev1apply "k8s.io/client-go/applyconfigurations/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

func TestReadOnlySessionSendsOnlyDryRunsToKubernetes(t *testing.T) {
	ctx := t.Context()
	pod := func() *corev1.Pod { return &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "a"}} }
	patch := client.RawPatch(types.MergePatchType, []byte(`{}`))

	for name, write := range map[string]func(client.Client) error{
		"create":        func(c client.Client) error { return c.Create(ctx, pod()) },
		"update":        func(c client.Client) error { return c.Update(ctx, pod()) },
		"patch":         func(c client.Client) error { return c.Patch(ctx, pod(), patch) },
		"apply":         func(c client.Client) error { return c.Apply(ctx, corev1apply.Pod("a", "ns")) },
		"delete":        func(c client.Client) error { return c.Delete(ctx, pod()) },
		"update status": func(c client.Client) error { return c.Status().Update(ctx, pod()) },
		"patch status":  func(c client.Client) error { return c.Status().Patch(ctx, pod(), patch) },
		"evict":         func(c client.Client) error { return c.SubResource("eviction").Create(ctx, pod(), pod()) },
	} {
		s := (&Session{Client: fake.NewClientBuilder().WithObjects(pod()).Build()}).ReadOnly()

		_ = write(s.DryRun()) // the fake does not implement every dry run
		if err := s.Refused(); err != nil {
			t.Errorf("%s as a dry run: refusal = %v, want none", name, err)
		}
		if err := write(s); !errors.Is(err, ErrReadOnly) {
			t.Errorf("%s: error = %v, want ErrReadOnly", name, err)
		}
		if s.Refused() == nil {
			t.Errorf("%s: the session has not recorded the refusal", name)
		}
	}
}

func TestReadOnlySessionSendsOnlyReadsToGarage(t *testing.T) {
	var received []string
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, request *http.Request) {
		received = append(received, request.URL.Path)
	}))
	defer server.Close()
	noPods := fake.NewClientBuilder().
		WithIndex(&corev1.Pod{}, "status.podIP", func(client.Object) []string { return nil })
	s := (&Session{Client: noPods.Build()}).ReadOnly()
	api := must.Return(adminapi.New(server.URL, "token", s.Dialer("ns").Transport()))(t)

	// The replies are empty, so each call fails.
	_, _ = api.ListKeys(t.Context())
	_, _ = api.ListWorkers(t.Context()) // a read, although Garage requires a POST
	_ = api.DeleteBucket(t.Context(), "0123")

	if want := []string{"/v2/ListKeys", "/v2/ListWorkers"}; !slices.Equal(received, want) {
		t.Errorf("requests = %v, want %v", received, want)
	}
	if err := s.Refused(); !errors.Is(err, ErrReadOnly) {
		t.Errorf("refusal = %v, want ErrReadOnly", err)
	}
}

func TestReadOnlySessionCanProbeAnUnreadyGaragePod(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	address := netip.MustParseAddrPort(server.Listener.Addr().String())
	noPods := fake.NewClientBuilder().
		WithIndex(&corev1.Pod{}, "status.podIP", func(client.Object) []string { return nil })
	s := (&Session{Client: noPods.Build()}).ReadOnly()
	pod := &corev1.Pod{}
	pod.Spec.Containers = []corev1.Container{{
		Name:  render.ContainerGarage,
		Ports: []corev1.ContainerPort{{Name: render.PortAdmin, ContainerPort: int32(address.Port())}},
	}}
	pod.Status.PodIP = address.Addr().String()
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{
		Name: render.ContainerGarage, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}},
	}}

	observe.Admin{Transport: s.Dialer("ns").Transport()}.FindClosedS3Ports(t.Context(), observe.Nodes{{Pod: pod}})

	if err := s.Refused(); err != nil {
		t.Errorf("refusal = %v, want none", err)
	}
}

func TestReadOnlySessionAllowsOnlyReadsOnNATS(t *testing.T) {
	for subject, want := range map[string]bool{
		"$SYS.REQ.SERVER.PING.JSZ":      true,
		"$SYS.REQ.SERVER.NABC.VARZ":     true,
		"$SYS.REQ.USER.INFO":            true,
		"$JS.API.INFO":                  true,
		"$JS.API.STREAM.LIST":           true,
		"$JS.hub.API.CONSUMER.INFO.S.C": true,

		"$SYS.REQ.SERVER.NABZ.RELOAD":      false,
		"$SYS.REQ.SERVER.NABC.KICK":        false,
		"$SYS.REQ.CLAIMS.UPDATE":           false,
		"$JS.API.SERVER.REMOVE":            false,
		"$JS.API.STREAM.DELETE.INFO":       false,
		"$JS.API.STREAM.LEADER.STEPDOWN.S": false,
		"orders.new":                       false,
	} {
		if got := natsReads.MatchString(subject); got != want {
			t.Errorf("%s: allowed = %t, want %t", subject, got, want)
		}
	}
}
