package natsconvert_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover/natsconvert"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/test/support/testca"
	"github.com/holdfast-dev/holdfast/test/support/testjwt"
)

const statefulSet = `
metadata:
  name: a-nats
  namespace: ns
  labels: &labels {app.kubernetes.io/instance: a, helm.sh/chart: nats-2.14.2, team: x}
spec:
  replicas: 3
  serviceName: a-nats-headless
  volumeClaimTemplates: [{metadata: {name: js}, spec: {resources: {requests: {storage: 1Gi}}}}]
  template:
    metadata: {labels: *labels}
    spec:
      containers:
        - name: nats
          image: nats:2.15.4-alpine
          args: [--config, /etc/nats-config/nats.conf]
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: SERVER_NAME, value: $(POD_NAME)}
          volumeMounts:
            - {name: config, mountPath: /etc/nats-config}
            - {name: own, mountPath: /etc/nats-config/own}
            - {name: js, mountPath: /data}
        - {name: reloader, volumeMounts: [{name: config, mountPath: /etc/nats-config}]}
      volumes: [{name: config, configMap: {name: config}}, {name: own, secret: {secretName: own}}]
`

const (
	routes  = `name: a-nats, port: 6222, routes: ["nats://a-nats-0.a-nats-headless:6222"]`
	ownTLS  = `cert_file: /etc/nats-config/own/tls.crt, key_file: /etc/nats-config/own/tls.key`
	ownCA   = `ca_file: /etc/nats-config/own/ca.crt`
	minimal = "server_name: $SERVER_NAME\nport: 4222\nhttp_port: 8222\njetstream {store_dir: /data}\n" +
		"cluster {" + routes + "}\n"
)

func decode[T any](t *testing.T, text string) (object T) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(text), &object); err != nil {
		t.Fatal(err)
	}
	return object
}

// newRelease returns a release whose configuration ends with settings. Its Secret has a certificate for its routes.
func newRelease(t *testing.T, settings string) natsconvert.Release {
	t.Helper()
	release := natsconvert.Release{
		StatefulSet: new(decode[appsv1.StatefulSet](t, statefulSet)),
		Services:    decode[[]corev1.Service](t, `[{metadata: {name: a-nats}, spec: {ports: [{name: nats, port: 4222}]}}]`),
		ConfigMaps:  map[string]*corev1.ConfigMap{"config": {Data: map[string]string{"nats.conf": minimal + settings}}},
		Secrets:     map[string]*corev1.Secret{"own": {ObjectMeta: metav1.ObjectMeta{Name: "own"}}},
	}

	release.Secrets["own"].Data = certificate(t, "*.a-nats-headless.ns.svc")
	return release
}

func certificate(t *testing.T, name string) map[string][]byte {
	t.Helper()
	from := time.Now().Add(-time.Hour)
	to := time.Now().Add(time.Hour)
	authority, err := testca.New("test", from, to)
	if err != nil {
		t.Fatal(err)
	}
	data, err := authority.Issue(from, to, name)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func TestPublishedMonitoringPortBlocks(t *testing.T) {
	release := newRelease(t, "")
	service := &release.Services[0].Spec
	service.Type = corev1.ServiceTypeLoadBalancer
	service.Ports = append(service.Ports, corev1.ServicePort{Name: "monitor", Port: render.PortMonitor})

	var plan takeover.Plan
	natsconvert.Convert(release, &plan)

	if got := fmt.Sprint(plan.Blockers); !strings.Contains(got, "Port 8222 of Service a-nats has no authentication") {
		t.Errorf("blockers = %s, want one for the monitoring port", got)
	}
}

func TestFlushingIsOnUnlessTheReleaseTurnedItOff(t *testing.T) {
	for settings, want := range map[string]struct{ interval, note string }{
		"": {note: "of the write throughput"},
		`jetstream {store_dir: /data, sync_interval: "2m"}`: {interval: "2m", note: "keeps a risky setting"},
	} {
		var plan takeover.Plan
		result := natsconvert.Convert(newRelease(t, settings), &plan)

		if got := result.Cluster.Spec.JetStream.SyncInterval; got != want.interval {
			t.Errorf("%q: syncInterval = %q, want %q", settings, got, want.interval)
		}
		if got := fmt.Sprint(plan.Notes); !strings.Contains(got, want.note) {
			t.Errorf("%q: notes = %s, want %q", settings, got, want.note)
		}
	}
}

func TestOpenLoadBalancerStays(t *testing.T) {
	for settings, want := range map[string]bool{"": true, "authorization {user: a, password: b}": false} {
		release := newRelease(t, settings)
		release.Services[0].Spec.Type = corev1.ServiceTypeLoadBalancer

		if got := convert(t, release).Cluster.Spec.ExposeWithoutLogins != nil; got != want {
			t.Errorf("%q: exposeWithoutLogins = %t, want %t", settings, got, want)
		}
	}
}

func server(release *natsconvert.Release) *corev1.Container {
	return &release.StatefulSet.Spec.Template.Spec.Containers[0]
}

func convert(t *testing.T, release natsconvert.Release) natsconvert.Result {
	t.Helper()
	var plan takeover.Plan
	result := natsconvert.Convert(release, &plan)
	if len(plan.Blockers) > 0 {
		t.Fatalf("blocked: %q", plan.Blockers)
	}
	return result
}

func jsonOf(value any) string {
	text, _ := json.Marshal(value)
	return string(text)
}

func TestSettingsAreKept(t *testing.T) {
	for settings, want := range map[string]string{
		"max_payload: 8MB":           `"maxPayload":"8Mi"`,
		"DEBUG: true":                `"inline":{"debug":true}`,
		"N = 7\nping_max: $N":        `"inline":{"ping_max":7}`,
		`server_tags: "az:b"`:        `"serverTags":{"az":"b"}`,
		"lame_duck_duration: \"1m\"": `"duration":"60s"`,
		"mqtt {port: 1883}":          `"mqtt":{}`,

		"jetstream {store_dir: /data, sync: always}":     `"syncInterval":"always"`,
		`jetstream {store_dir: /data, sync: "1m30s"}`:    `"syncInterval":"90s"`,
		`jetstream {store_dir: /data, max_file: "2G"}`:   `"maxFileStore":"2Gi"`,
		"cluster {" + routes + ", tls {" + ownTLS + "}}": `"routes":{"tls":{"secretRef":{"name":"own"}}}`,

		"websocket {port: 8080, no_tls: true, compress: true}": `"inline":{"websocket":{"compress":true}}`,
		"tls {" + ownTLS + ", " + ownCA + ", verify: true}":    `"clientAuth":{"caSecretRef":{"name":"own","key":"ca.crt"}}`,

		"tls {" + ownTLS + ", " + ownCA + ", verify_and_map: true}\n" +
			`authorization {users: [{user: "CN=a"}]}`: `"users":[{"name":"certificate-1","certificate":"CN=a"}]`,
		// The text "$SYS" does not make the account a variable.
		`accounts {SYS {users: [{user: a, pass: b, permissions {pub: "$SYS"}}]}}`: `"accounts":[{"name":"SYS"`,
	} {
		if got := jsonOf(convert(t, newRelease(t, settings)).Cluster.Spec); !strings.Contains(got, want) {
			t.Errorf("%s: %s lacks %s", settings, got, want)
		}
	}
}

func TestSettingsThatCannotBeKeptBlock(t *testing.T) {
	t.Setenv("ONLY_HERE", "1")
	operator := testjwt.NewOperator("test")
	trust := fmt.Sprintf("operator: %s\nresolver_preload {%s: %s}\n",
		operator.JWT, operator.System.Key, operator.System.JWT)

	for settings, want := range map[string]string{
		"future_setting: 1":           "future_setting",
		"ping_max: $ONLY_HERE":        "variable that the Pod does not define",
		"include missing.conf":        "/etc/nats-config/missing.conf",
		"include nats.conf":           "includes itself",
		"a {":                         "syntax error",
		"port: 4223":                  "port: 4222",
		"server_name: fixed":          "not named after their Pods",
		"client_advertise: $POD_NAME": "client_advertise",
		"server_tags: [ssd]":          "KEY:VALUE",
		"leafnodes {port: 7422}":      "config.leafnodes",
		"gateway {port: 7222}":        "config.gateway",
		"max_payload: 100MB":          "spec.maxPayload",

		"jetstream {store_dir: /data/sub}":             "root of its PVC",
		"jetstream {store_dir: /data, unique_tag: az}": "jetstream.unique_tag",
		"tls {" + ownTLS + ", verify: true}":           "needs a ca_file",
		"tls {" + ownTLS + ", pinned_certs: [a]}":      "tls.pinned_certs",

		"cluster {name: other, port: 6222}":                                "named \"other\"",
		`cluster {name: a-nats, port: 6222, routes: ["nats://else:6222"]}`: "not a Pod of the release",
		"cluster {" + routes + ", authorization {user: a, password: b}}":   "routes have a password",

		"authorization {users: [{user: a}]}":                                                  "has no password",
		"authorization {auth_callout {issuer: A}}":                                            "authorization.auth_callout",
		"authorization {users: [{user: a, pass: b, proxy_required: true}]}":                   "users[0].proxy_required",
		"authorization {users: [{user: a, pass: b, permissions {allow_responses {max: 5}}}]}": "allow_responses",
		"accounts {A {limits {max_subs: 1}}}":                                                 "accounts.A.limits.max_subs",
		"accounts {A {limits {max_conn: 0}}}":                                                 "accounts.A.limits.max_conn",
		"accounts {A {imports: [{stream {account: B, subject: a}}]}}":                         "no such Stream export",
		"websocket {port: 8080, no_auth_user: a}":                                             "websocket.no_auth_user",

		trust + "resolver {type: cache, dir: /data/resolver}": "Only a full or a memory resolver",
		trust + "resolver {type: full, dir: /tmp}":            "resolver.dir",
		"operator: " + operator.JWT + "\nresolver: MEMORY":    "JWT of the system account",
	} {
		var plan takeover.Plan
		natsconvert.Convert(newRelease(t, settings), &plan)
		if len(plan.Blockers) != 1 || !strings.Contains(plan.Blockers[0], want) {
			t.Errorf("%s: got %q, want one blocker with %q", settings, plan.Blockers, want)
		}
	}
}

func TestEveryCauseIsNamedAtOnce(t *testing.T) {
	release := newRelease(t, "first: 1\nsecond: 2\ncluster {"+routes+", tls {"+ownTLS+"}}")
	release.Secrets["own"].Data = certificate(t, "*.a-nats-headless")
	server(&release).Image = "nats:2.11.4-alpine"

	var plan takeover.Plan
	natsconvert.Convert(release, &plan)

	const upgrade = "\nhelm upgrade a nats/nats -n ns --version 2.14.2 --reuse-values --set container.image.tag="
	for _, want := range []string{
		"setting first", "setting second", "*.a-nats-headless.ns.svc",
		":" + upgrade + "2.12.15-alpine" + upgrade + "2.14.10-alpine" + upgrade + "2.15.4-alpine",
	} {
		if !strings.Contains(strings.Join(plan.Blockers, "\n"), want) {
			t.Errorf("%q lacks %q", plan.Blockers, want)
		}
	}
}

func TestSecretsStayOutOfTheManifestsAndMessages(t *testing.T) {
	release := newRelease(t, `jetstream {store_dir: /data, key: "hidden-key"}
		authorization { include ./own/users.conf; }`)
	release.Secrets["own"].Data["users.conf"] = []byte(`{"users": [
		{user: a, pass: $FROM_SECRET}, {user: "b@c", pass: $LITERAL}, {user: d, pass: "hidden-$file"}]}`)
	release.Secrets["own"].Data["a"] = []byte("hidden-secret")
	server(&release).Env = append(server(&release).Env, decode[[]corev1.EnvVar](t, `[
		{name: FROM_SECRET, valueFrom: {secretKeyRef: {name: own, key: a}}}, {name: LITERAL, value: hidden-literal}]`)...)

	var plan takeover.Plan
	result := natsconvert.Convert(release, &plan)
	printed := jsonOf([]any{result.Cluster, result.Others, plan})
	usesOwnSecret := strings.Contains(printed, `{"name":"own","key":"a"}`)
	if len(plan.Blockers) > 0 {
		t.Fatalf("len(plan.Blockers) = %v, want 0: %q", len(plan.Blockers), plan.Blockers)
	}
	if strings.Contains(printed, "hidden") {
		t.Fatalf(`printed = %q, want it not to contain "hidden"`, printed)
	}
	if !usesOwnSecret {
		t.Fatal("usesOwnSecret = false, want true")
	}

	want := map[string][]byte{
		"encryption-key":  []byte("hidden-key"),
		"password.b_at_c": []byte("hidden-literal"),
		"password.d":      []byte("hidden-$file"),
	}
	if diff := cmp.Diff(want, result.Secrets[0].Data); diff != "" {
		t.Error(diff)
	}
}

func TestPreloadedAccountsBecomeTrusts(t *testing.T) {
	operator := testjwt.NewOperator("test")
	account := operator.Account("APP", nil)
	release := newRelease(t, fmt.Sprintf("operator: /etc/nats-config/own/jwt\nresolver: MEMORY\n"+
		"resolver_preload {%s: %s, %s: %s}", operator.System.Key, operator.System.JWT, account.Key, account.JWT))
	release.Secrets["own"].Data["jwt"] = []byte(operator.JWT + "\n")
	release.Secrets["own"].Data["user.creds"] = operator.System.User("system")
	release.Options.SystemCredentials.Name = "own"

	result := convert(t, release)
	for _, token := range []string{operator.JWT, operator.System.JWT, account.JWT} {
		if !strings.Contains(jsonOf(result.Others), `"`+token+`"`) {
			t.Errorf("%s lacks %s", jsonOf(result.Others), token)
		}
	}
	if got := result.Cluster.Spec.Auth.AccountTrustRefs; len(got) != 1 || got[0].Name != result.Others[1].GetName() {
		t.Errorf("got the references %v", got)
	}

	var plan takeover.Plan
	release.Secrets["own"].Data["user.creds"] = account.User("other")
	natsconvert.Convert(release, &plan)
	if !strings.Contains(jsonOf(plan.Blockers), "--system-credentials") {
		t.Errorf("a user of another account gives %q", plan.Blockers)
	}
}

func renderPod(t *testing.T, release natsconvert.Release) corev1.PodSpec {
	t.Helper()
	out, err := render.Render(render.Input{Cluster: convert(t, release).Cluster})
	if err != nil {
		t.Fatal(err)
	}
	return out.Servers[0].StatefulSet.Spec.Template.Spec
}

func TestPodSettingsAreKept(t *testing.T) {
	release := newRelease(t, "")
	pod := &release.StatefulSet.Spec.Template.Spec
	pod.Containers = append(pod.Containers, corev1.Container{Name: "prom-exporter", Image: "exporter"})
	pod.PriorityClassName = "high"
	pod.TopologySpreadConstraints = decode[[]corev1.TopologySpreadConstraint](t,
		`[{labelSelector: {matchLabels: {app.kubernetes.io/instance: a}}}, {labelSelector: {matchLabels: {team: x}}}]`)
	server(&release).Env = append(server(&release).Env, corev1.EnvVar{Name: "OWN", Value: "$(POD_NAME)"})

	got := renderPod(t, release)
	want := `["high",["nats","prom-exporter"],["POD_NAME","OWN"],"own",` +
		`[{"matchLabels":{"cluster.nats.mikluko.io/cluster":"a-nats"}},{"matchLabels":{"team":"x"}}]]`

	summary := jsonOf([]any{
		got.PriorityClassName,
		lists.Map(got.Containers, func(c corev1.Container) string { return c.Name }),
		lists.Map(got.Containers[0].Env, func(v corev1.EnvVar) string { return v.Name }),
		podspec.Volume(got, "own").Name,
		lists.Map(got.TopologySpreadConstraints, func(c corev1.TopologySpreadConstraint) any { return c.LabelSelector }),
	})

	if summary != want {
		t.Errorf("got  %s\nwant %s", summary, want)
	}
}

func TestServersKeepTheUserThatOwnsTheirFiles(t *testing.T) {
	for name, tc := range map[string]struct{ template, pod, want string }{
		"root by default":     {template: "{}", pod: "{}", want: `[{},{"runAsUser":0}]`},
		"set in the template": {template: "{runAsUser: 7}", pod: "{}", want: `[{"runAsUser":7},{}]`},
		"set by the platform": {template: "{}", pod: "spec: {securityContext: {runAsUser: 7}}", want: `[{},{}]`},
		"set by the image": {
			template: "{}",
			pod:      "status: {containerStatuses: [{name: nats, user: {linux: {uid: 7}}}]}",
			want:     `[{},{"runAsUser":7}]`,
		},
	} {
		release := newRelease(t, "")
		release.StatefulSet.Spec.Template.Spec.SecurityContext = new(decode[corev1.PodSecurityContext](t, tc.template))
		release.Pod = new(decode[corev1.Pod](t, tc.pod))
		pod := renderPod(t, release)
		if got := jsonOf([]any{pod.SecurityContext, pod.Containers[0].SecurityContext}); got != tc.want {
			t.Errorf("%s: got %s", name, got)
		}
	}
}

func TestTheRunningImageIsKept(t *testing.T) {
	digest := "sha256:" + strings.Repeat("a", 64)
	for image, want := range map[string]string{
		"nats:2.15.4-alpine":            "nats:2.15.4-alpine",
		"host:5000/library/nats:2.15.4": "host:5000/library/nats:2.15.4",
		"nats:2.15-alpine":              "nats:2.15.4@" + digest,
		"nats@" + digest:                "nats:2.15.4@" + digest,
	} {
		release := newRelease(t, "")
		server(&release).Image = image
		release.Version = "2.15.4"
		release.Pod = new(decode[corev1.Pod](t, `status: {containerStatuses: [{name: nats, imageID: "nats@`+digest+`"}]}`))
		if got := renderPod(t, release).Containers[0].Image; got != want {
			t.Errorf("%s: got %s", image, got)
		}
	}
}

func TestClientsKeepThePortsOfTheService(t *testing.T) {
	release := newRelease(t, "websocket {port: 8080, no_tls: true}\nmqtt {port: 1883}")
	ports := &release.Services[0].Spec.Ports
	*ports = append(*ports, decode[[]corev1.ServicePort](t,
		`[{name: websocket, port: 8080}, {name: monitor, port: 8222}]`)...)

	out, err := render.Render(render.Input{Cluster: convert(t, release).Cluster})
	if err != nil {
		t.Fatal(err)
	}

	got := lists.Map(out.Shared[0].(*corev1.Service).Spec.Ports, func(p corev1.ServicePort) string {
		return fmt.Sprint(p.Name, ":", p.Port)
	})
	if diff := cmp.Diff([]string{"client:4222", "websocket:8080", "monitor:8222"}, got); diff != "" {
		t.Error(diff)
	}
}

func TestOtherObjectsSurviveOrAreReplaced(t *testing.T) {
	release := newRelease(t, "")
	for _, object := range decode[[]map[string]any](t, `[
		{kind: Ingress, metadata: {name: ws}},
		{kind: ConfigMap, metadata: {name: config}},
		{kind: Deployment, metadata: {name: box, labels: {app.kubernetes.io/component: nats-box}}},
		{kind: PodMonitor, metadata: {name: stays}, spec: {selector: {matchLabels: {team: x}}}},
		{kind: PodMonitor, metadata: {name: lost}, spec: {selector: {matchLabels: {app.kubernetes.io/instance: a}}}}]`) {
		release.Others = append(release.Others, unstructured.Unstructured{Object: object})
	}

	result := convert(t, release)
	kept := lists.Map(result.Keep, func(ref corev1.TypedLocalObjectReference) string { return ref.Name })
	if diff := cmp.Diff([]string{"ws", "stays"}, kept); diff != "" {
		t.Error(diff)
	}
	if got := jsonOf(result.Others); !strings.Contains(got, `"matchLabels":{"cluster.nats.mikluko.io/cluster":"a-nats"}`) {
		t.Errorf("got %s", got)
	}
}

func TestWhatDependsOnTheOldPodsBlocks(t *testing.T) {
	add := func(object string) func(*natsconvert.Release) {
		return func(r *natsconvert.Release) {
			r.Others = []unstructured.Unstructured{{Object: decode[map[string]any](t, object)}}
		}
	}

	for want, change := range map[string]func(*natsconvert.Release){
		"CiliumNetworkPolicy p selects": add(`{kind: CiliumNetworkPolicy, metadata: {name: p},
			spec: {endpointSelector: {matchLabels: {app.kubernetes.io/instance: a}}}}`),
		"GlobalNetworkPolicy p selects": add(`{kind: GlobalNetworkPolicy, metadata: {name: p},
			spec: {ingress: [{source: {selector: "app.kubernetes.io/instance == 'a'"}}]}}`),
		"names the port nats": func(r *natsconvert.Release) {
			r.Services[0].Annotations = map[string]string{"example.com/ssl-ports": "443, nats"}
		},
		"user ID is unknown": func(r *natsconvert.Release) { server(r).Image = "example/nats:2.15.4" },
		"container.image.digest=": func(r *natsconvert.Release) {
			server(r).Image = "nats@sha256:a"
			r.Version = "2.14.2"
		},
	} {
		release := newRelease(t, "")
		change(&release)
		var plan takeover.Plan
		natsconvert.Convert(release, &plan)
		if len(plan.Blockers) != 1 || !strings.Contains(plan.Blockers[0], want) {
			t.Errorf("got %q, want one blocker with %q", plan.Blockers, want)
		}
	}
}

func TestChangesThatOtherObjectsCanNoticeAreNoted(t *testing.T) {
	release := newRelease(t, "tls {"+ownTLS+", verify: true, ca_file: /etc/nats-config/ca.crt}")
	release.ConfigMaps["config"].Data["ca.crt"] = string(release.Secrets["own"].Data["ca.crt"])

	var plan takeover.Plan
	natsconvert.Convert(release, &plan)

	for _, want := range []string{
		"app.kubernetes.io/instance (a-nats), helm.sh/chart (removed).", "renamed to client", "ca_file from its ConfigMap",
	} {
		if !strings.Contains(strings.Join(plan.Notes, "\n"), want) {
			t.Errorf("%q lacks %q", plan.Notes, want)
		}
	}
}
