//go:build integration

package natstakeover

import (
	"cmp"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover/natsconvert"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/natsenv"
	"github.com/holdfast-dev/holdfast/test/support/natschart"
	"github.com/holdfast-dev/holdfast/test/support/ports"
	"github.com/holdfast-dev/holdfast/test/support/process"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
)

var mixedChart = flag.String("chart", chart, "the chart of the mixed clusters")

const mixedName = "nats"

// A mixedCluster has servers with the configuration of a Helm release beside servers with the one that the operator
// renders from its conversion. It runs them itself, because it needs only their configuration from Kubernetes.
type mixedCluster struct {
	env.Fixture
	variant natschart.Variant
	release natsconvert.Release
	result  natsconvert.Result
	servers []*server
}

// A server runs in a chroot, whose directory /data stands for its PVCs.
type server struct {
	name, ip, root string
	process        *exec.Cmd
}

func (s *server) url() string { return "nats://" + s.ip + ":4222" }

// install creates the release's objects and starts its servers.
func (f *mixedCluster) install() {
	for _, secret := range f.variant.Secrets {
		f.Add(secret)
	}

	helm := exec.Command(os.Getenv("HOLDFAST_HELM"), "template", mixedName, *mixedChart, "--skip-tests", "-n", f.Namespace)
	helm.Args = append(helm.Args, f.variant.Flags...)
	helm.Stderr = os.Stderr
	manifests, err := helm.Output()
	f.Must(err)

	for _, object := range env.Decode(f.TB, manifests) {
		f.Add(object)
		if object.GetKind() == "Service" {
			f.release.Services = append(f.release.Services, *env.Get(f, object.GetName(), &corev1.Service{}))
		}
	}

	set := env.Get(f, mixedName, &appsv1.StatefulSet{})
	f.release.StatefulSet = set
	for ordinal := range int(*set.Spec.Replicas) {
		next := &server{name: render.ServerName(mixedName, ordinal), ip: ports.Host(), root: f.TempDir()}
		f.servers = append(f.servers, next)
	}
	for _, s := range f.servers {
		f.Cleanup(func() { f.stop(s) })
		f.mount(s, set.Spec.Template.Spec)
		f.start(s, set.Spec.Template.Spec)
	}

	f.awaitHealth()
	f.Must(f.variant.Push(f.Context(), f.servers[0].url(), len(f.servers)))
}

// convert creates the NatsCluster as a takeover would, and lets the operator render its servers.
func (f *mixedCluster) convert() {
	f.release.ConfigMaps = map[string]*corev1.ConfigMap{}
	f.release.Secrets = map[string]*corev1.Secret{}
	configMaps, secrets := natsconvert.References(f.release.StatefulSet, f.release.Options)
	for _, name := range configMaps {
		f.release.ConfigMaps[name] = env.Get(f, name, &corev1.ConfigMap{})
	}
	for _, name := range secrets {
		f.release.Secrets[name] = env.Get(f, name, &corev1.Secret{})
	}

	var plan takeover.Plan
	f.result = natsconvert.Convert(f.release, &plan)
	f.Expect(plan.Blockers).To(gomega.BeEmpty())

	for _, kind := range []client.Object{&corev1.Service{}, &policyv1.PodDisruptionBudget{}} {
		f.Must(f.Client.DeleteAllOf(f.Context(), kind, client.InNamespace(f.Namespace)))
	}
	for _, secret := range f.result.Secrets {
		f.Add(secret)
	}
	for _, s := range f.servers {
		f.Add(f.claimOf(s))
	}

	f.Add(f.result.Others...)
	f.Add(f.result.Cluster)
	f.runOperator()
}

func (f *mixedCluster) claimOf(s *server) *corev1.PersistentVolumeClaim {
	annotations := map[string]string{
		v1beta1.AnnotationPredecessor: s.name,
		"holdfast.dev/adopt":          "NatsCluster/" + mixedName,
	}
	if len(f.servers) == 1 {
		annotations[v1beta1.AnnotationStandalone] = "true"
	}
	if auth := f.result.Cluster.Spec.StaticAuth; auth != nil {
		annotations[v1beta1.AnnotationSystemAccount] = auth.SystemAccount
	}
	for _, object := range f.result.Others {
		if trust, isTrust := object.(*natsv1beta1.NatsOperatorTrust); isTrust {
			annotations[v1beta1.AnnotationSystemAccount] = claims.Header(trust.Spec.SystemAccountJWT).Subject
		}
	}
	if f.result.ResolverClaim != "" {
		annotations[v1beta1.AnnotationPredecessorResolver] = f.result.ResolverClaim + "-" + s.name
	}

	return &corev1.PersistentVolumeClaim{
		ObjectMeta: metav1.ObjectMeta{Name: render.PVCName(s.name), Annotations: annotations},
		Spec:       f.result.Cluster.Spec.JetStream.VolumeClaimTemplate.Spec,
	}
}

func (f *mixedCluster) runOperator() {
	natsenv.Run(&f.Fixture, natsenv.NewCluster(&f.Fixture, "--store-check-image=operator"), f.Namespace)
}

// replace restarts a server with the operator's Pod template.
func (f *mixedCluster) replace(s *server) {
	var set appsv1.StatefulSet
	f.Eventually(func() error { return f.Client.Get(f.Context(), f.Key(s.name), &set) }).Should(gomega.Succeed(),
		func() string { return fmt.Sprint(env.Get(f, mixedName, &v1beta1.NatsCluster{}).Status.Conditions) })

	f.stop(s)
	pod := set.Spec.Template.Spec
	f.Must(os.RemoveAll(filepath.Join(s.root, "etc")))
	f.mount(s, pod)

	// The resolver's PVC leaves /data. It is visible only if the init container mounts it.
	check := podspec.Container(pod.InitContainers, storecheck.Command)
	if f.result.ResolverClaim != "" {
		to := "unmounted"
		for _, mount := range check.VolumeMounts {
			claim := podspec.Volume(pod, mount.Name).PersistentVolumeClaim
			if claim != nil && claim.ClaimName == f.result.ResolverClaim+"-"+s.name {
				to = mount.MountPath
			}
		}

		f.Must(os.Rename(filepath.Join(s.root, "data/resolver"), filepath.Join(s.root, to)))
	}

	f.Must(storecheck.Check(f.Context(), s.root, check.Args[1]))
	f.start(s, pod)
	f.awaitHealth()
}

func (f *mixedCluster) write(s *server, file string, content []byte) {
	file = filepath.Join(s.root, file)
	f.Must(os.MkdirAll(filepath.Dir(file), 0o755))
	f.Must(os.WriteFile(file, content, 0o644))
}

// mount writes the files that the kubelet would provide.
func (f *mixedCluster) mount(s *server, pod corev1.PodSpec) {
	var hosts []byte
	for _, peer := range f.servers {
		for _, host := range []string{peer.name, render.PodName(peer.name)} {
			hosts = fmt.Appendf(hosts, "%s %s.%s-headless %[2]s.%[3]s-headless.%s.svc\n", peer.ip, host, mixedName, f.Namespace)
		}
	}
	f.write(s, "etc/hosts", hosts)

	for _, mount := range pod.Containers[0].VolumeMounts {
		f.Must(os.MkdirAll(filepath.Join(s.root, mount.MountPath), 0o755))
		volume := podspec.Volume(pod, mount.Name)
		files := map[string][]byte{}
		var items []corev1.KeyToPath
		if volume.Secret != nil {
			files = env.Get(f, volume.Secret.SecretName, &corev1.Secret{}).Data
			items = volume.Secret.Items
		}
		if volume.ConfigMap != nil {
			for key, text := range env.Get(f, volume.ConfigMap.Name, &corev1.ConfigMap{}).Data {
				files[key] = []byte(text)
			}
		}

		for key, content := range files {
			item := lists.FirstOrZero(items, func(item corev1.KeyToPath) bool { return item.Key == key })
			if len(items) == 0 || item.Path != "" {
				f.write(s, filepath.Join(mount.MountPath, cmp.Or(item.Path, key)), content)
			}
		}
	}
}

func (f *mixedCluster) start(s *server, pod corev1.PodSpec) {
	program, err := realnats.Program()
	f.Must(err)
	if binary := filepath.Join(s.root, "nats-server"); os.Link(program, binary) != nil {
		f.Must(exec.Command("cp", "-n", program, binary).Run())
	}

	container := pod.Containers[0]
	words := slices.Concat(container.Command, container.Args)
	s.process = exec.Command("/nats-server", "--config", words[len(words)-1], "--addr", s.ip, "--log", "/log")
	if len(f.servers) > 1 {
		s.process.Args = append(s.process.Args, "--cluster", "nats://"+s.ip+":6222", "--cluster_advertise", s.ip+":6222")
	}

	s.process.Env = []string{}
	for _, variable := range container.Env {
		value := strings.ReplaceAll(variable.Value, "$(POD_NAME)", s.name)
		if from := variable.ValueFrom; from != nil && from.SecretKeyRef != nil {
			value = string(env.Get(f, from.SecretKeyRef.Name, &corev1.Secret{}).Data[from.SecretKeyRef.Key])
		}
		s.process.Env = append(s.process.Env, variable.Name+"="+value)
	}

	s.process.Dir = "/"
	s.process.Stderr = os.Stderr
	s.process.SysProcAttr = process.Chroot(s.root)
	f.Must(s.process.Start())
}

func (f *mixedCluster) stop(s *server) {
	if s.process == nil {
		return
	}

	_ = s.process.Process.Signal(syscall.SIGTERM) // it may have exited
	_ = s.process.Wait()
	s.process = nil
	if f.Failed() {
		log, _ := os.ReadFile(filepath.Join(s.root, "log"))
		f.Logf("%s:\n%s", s.name, log[max(0, len(log)-3000):])
	}
}

func (f *mixedCluster) awaitHealth() {
	var monitors []string
	for _, s := range f.servers {
		monitors = append(monitors, "http://"+s.ip+":8222")
	}

	f.Eventually(func(g gomega.Gomega) {
		g.Expect(realnats.Meshed(f.Context(), monitors...)).To(gomega.BeTrue(), "all routes exist")
		for _, monitor := range monitors {
			response, err := http.Get(monitor + "/healthz")
			g.Expect(err).NotTo(gomega.HaveOccurred())
			g.Expect(response.Body.Close()).To(gomega.Succeed())
			g.Expect(response.StatusCode).To(gomega.Equal(http.StatusOK), monitor)
		}
	}).Should(gomega.Succeed())
}
