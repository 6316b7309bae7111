//go:build integration

package crd

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/integration/env"
)

func TestMain(m *testing.M) { env.Main(m) }

type fields map[string]any

// cluster returns a minimal NatsCluster with changes applied.
func cluster(namespace, name string, changes fields) *unstructured.Unstructured {
	spec := map[string]any{"version": "2.15.4", "replicas": int64(3)}
	maps.Copy(spec, changes)
	maps.DeleteFunc(spec, func(_ string, v any) bool { return v == nil })
	return &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": natscluster.GroupVersion.String(), "kind": natscluster.KindNatsCluster,
		"metadata": map[string]any{"namespace": namespace, "name": name}, "spec": spec,
	}}
}

// expectValidation expects an Invalid error that contains want, or success if want is empty.
func expectValidation(t *testing.T, err error, want string) {
	t.Helper()
	switch {
	case want == "" && err != nil:
		t.Errorf("unexpected rejection: %v", err)
	case want != "" && err == nil:
		t.Errorf("accepted, want an error containing %q", want)
	case want != "" && !apierrors.IsInvalid(err):
		t.Errorf("got %v, want an Invalid error", err)
	case want != "" && !containsMessage(err, want):
		t.Errorf("error does not contain %q: %v", want, err)
	}
}

func repeat(n int, entry func(i int) (string, any)) fields {
	all := fields{}
	for i := range n {
		key, value := entry(i)
		all[key] = value
	}
	return all
}

func labels(n int) fields {
	return repeat(n, func(i int) (string, any) { return fmt.Sprintf("l%d", i), "v" })
}

const digest = "sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

func exporter(f fields) fields         { return fields{"exporter": map[string]any(f)} }
func exporterImage(f fields) fields    { return exporter(fields{"image": map[string]any(f)}) }
func image(f fields) fields            { return fields{"image": map[string]any(f)} }
func tags(f fields) fields             { return fields{"serverTags": map[string]any(f)} }
func routesTLS(f fields) fields        { return fields{"routes": map[string]any{"tls": map[string]any(f)}} }
func jetstream(f fields) fields        { return fields{"jetstream": map[string]any(f)} }
func jetstreamLimits(f fields) fields  { return jetstream(fields{"limits": map[string]any(f)}) }
func named(name string) map[string]any { return map[string]any{"name": name} }

// auth returns spec.auth with a trustRef and the given overrides.
func auth(f fields) fields {
	all := map[string]any{"trustRef": named("main")}
	maps.Copy(all, f)
	maps.DeleteFunc(all, func(_ string, v any) bool { return v == nil })
	return fields{"auth": all}
}
func trustRef(f fields) fields { return auth(fields{"trustRef": map[string]any(f)}) }
func systemCredentials(f fields) fields {
	return auth(fields{"systemCredentials": map[string]any{"secretKeyRef": map[string]any(f)}})
}

func claimMeta(f fields) fields {
	return jetstream(fields{
		"volumeClaimTemplate": map[string]any{"metadata": map[string]any(f), "spec": map[string]any{}},
	})
}
func meta(f fields) fields {
	return fields{"podTemplate": map[string]any{"metadata": map[string]any(f)}}
}

func peers(n int) []any {
	var all []any
	for range n {
		all = append(all, map[string]any{"podSelector": map[string]any{}})
	}
	return all
}

const (
	versionRefused  = "version must be a semantic version of at least 2.15.0 without build metadata, for example 2.15.4"
	tagsTooLong     = "serverTags keys must have 1 to 63 characters, and values at most 63"
	tagKeyRefused   = "serverTags keys may contain only A-Z a-z 0-9 _ . -"
	tagValueRefused = "serverTags values may contain only A-Z a-z 0-9 _ . -"
	secretRefused   = "spec.routes.tls.secretRef: Invalid value: secretRef cannot be set when " +
		"routes.tls.enabled is false"
	standaloneBoundary = "spec.replicas: Forbidden: with jetstream, replicas cannot change between 1 and more than " +
		"1, because the servers would delete their streams; to keep the URL, the messages and the consumers, " +
		"follow 'Scale from or to one server' in the NATS scaling guide"
	jetstreamImmutable = "spec.jetstream: Forbidden: jetstream cannot be enabled or disabled after creation, " +
		"because servers would lose their streams or have no quorum during the rollout; " +
		"create a new NatsCluster and migrate the clients"
	routesImmutable = "spec.routes: Forbidden: routes.tls cannot change with more than one server, because " +
		"restarted servers could not connect to the others; delete and recreate the NatsCluster, which keeps its PVCs"
	authImmutable = "spec.auth: Forbidden: auth cannot be enabled or disabled after creation, because streams " +
		"belong to accounts and restarted servers would share no account with the others; " +
		"create a new NatsCluster and migrate the clients"
	versionSteps = "version can change by at most one minor version at a time and must keep its major " +
		"version; apply each intermediate minor version in turn"
)

// TestNATSCreate checks a valid and an invalid value for each NatsCluster rule.
func TestNATSCreate(t *testing.T) {
	e := start(t)
	ns := e.Namespace(t)

	cases := map[string]struct {
		changes fields
		wantErr string // "" = accepted
	}{
		"version at the minimum":      {changes: fields{"version": "2.15.0"}},
		"version of a later major":    {changes: fields{"version": "3.0.0"}},
		"version with a pre-release":  {changes: fields{"version": "2.16.0-RC.1"}},
		"version below the minimum":   {changes: fields{"version": "2.14.99"}, wantErr: versionRefused},
		"version before the minimum":  {changes: fields{"version": "2.15.0-beta.1"}, wantErr: versionRefused},
		"version 1.99.0":              {changes: fields{"version": "1.99.0"}, wantErr: versionRefused},
		"version 2.9.0":               {changes: fields{"version": "2.9.0"}, wantErr: versionRefused},
		"version 2.015.0":             {changes: fields{"version": "2.015.0"}, wantErr: versionRefused},
		"version 2.16.0-01":           {changes: fields{"version": "2.16.0-01"}, wantErr: versionRefused},
		"version 2.16.0-a..b":         {changes: fields{"version": "2.16.0-a..b"}, wantErr: versionRefused},
		"version 2.100.0":             {changes: fields{"version": "2.100.0"}, wantErr: ""},
		"version 10.0.0":              {changes: fields{"version": "10.0.0"}, wantErr: ""},
		"version 2.15.1-0a":           {changes: fields{"version": "2.15.1-0a"}, wantErr: ""},
		"version with a v":            {changes: fields{"version": "v2.15.4"}, wantErr: versionRefused},
		"version of two numbers":      {changes: fields{"version": "2.151"}, wantErr: versionRefused},
		"version with build metadata": {changes: fields{"version": "2.15.4+build"}, wantErr: versionRefused},
		"version too short": {
			changes: fields{"version": "2.15"},
			wantErr: "spec.version in body should be at least 5 chars long",
		},
		"version too long": {
			changes: fields{"version": "2.15.4-" + strings.Repeat("a", 58)},
			wantErr: "spec.version: Too long",
		},
		"version of the greatest length": {changes: fields{"version": "2.15.4-" + strings.Repeat("a", 57)}},
		"version missing":                {changes: fields{"version": nil}, wantErr: "spec.version: Required value"},
		"replicas missing":               {changes: fields{"replicas": nil}, wantErr: "spec.replicas: Required value"},
		"replicas below minimum": {
			changes: fields{"replicas": int64(0)},
			wantErr: "spec.replicas: Invalid value: 0",
		},
		"replicas at minimum": {changes: fields{"replicas": int64(1)}},
		"replicas at maximum": {changes: fields{"replicas": int64(64)}},
		"replicas above maximum": {
			changes: fields{"replicas": int64(65)},
			wantErr: "spec.replicas: Invalid value: 65",
		},
		"image empty":      {changes: image(fields{})},
		"image repository": {changes: image(fields{"repository": "registry.example.com:5000/a-b/c_d/nats"})},
		"image repository with a tag": {
			changes: image(fields{"repository": "nats:2.15.4"}),
			wantErr: "spec.image.repository: Invalid value: \"nats:2.15.4\"",
		},
		"image repository with a digest": {
			changes: image(fields{"repository": "nats@" + digest}),
			wantErr: "spec.image.repository",
		},
		"image repository empty": {changes: image(fields{"repository": ""})},
		"image repository too long": {
			changes: image(fields{"repository": strings.Repeat("a", 256)}),
			wantErr: "spec.image.repository: Too long",
		},
		"image repository at max length": {changes: image(fields{"repository": strings.Repeat("a", 255)})},
		"image digest":                   {changes: image(fields{"digest": digest})},
		"image digest in capitals": {
			changes: image(fields{"digest": strings.ToUpper(digest)}),
			wantErr: "spec.image.digest",
		},
		"image digest short": {changes: image(fields{"digest": digest[:70]}), wantErr: "spec.image.digest"},
		"image digest long": {
			changes: image(fields{"digest": digest + "0"}),
			wantErr: "spec.image.digest: Too long",
		},
		"exporter empty":       {changes: exporter(fields{})},
		"exporter image empty": {changes: exporterImage(fields{})},
		"exporter image": {
			changes: exporterImage(fields{"repository": "r.example.com/x", "tag": "0.17.3", "digest": digest}),
		},
		"exporter image with a tag": {
			changes: exporterImage(fields{"repository": "x:0.17.3"}),
			wantErr: "spec.exporter.image.repository",
		},
		"exporter repository at max length": {changes: exporterImage(fields{"repository": strings.Repeat("a", 255)})},
		"exporter repository too long": {
			changes: exporterImage(fields{"repository": strings.Repeat("a", 256)}),
			wantErr: "spec.exporter.image.repository: Too long",
		},
		"exporter tag empty": {changes: exporterImage(fields{"tag": ""})},
		"exporter tag with a slash": {
			changes: exporterImage(fields{"tag": "a/b"}),
			wantErr: "spec.exporter.image.tag: Invalid value: \"a/b\"",
		},
		"exporter tag at max length": {changes: exporterImage(fields{"tag": strings.Repeat("a", 128)})},
		"exporter tag too long": {
			changes: exporterImage(fields{"tag": strings.Repeat("a", 129)}),
			wantErr: "spec.exporter.image.tag: Too long",
		},
		"exporter digest of another kind": {
			changes: exporterImage(fields{"digest": "sha512" + digest[6:]}),
			wantErr: "spec.exporter.image.digest",
		},
		"exporter without peers": {changes: exporter(fields{"from": []any{}})},
		"clients from":           {changes: fields{"clientsFrom": peers(64)}},
		"clients from, without the policy": {
			changes: fields{"clientsFrom": peers(1), "monitor": map[string]any{"networkPolicy": false}},
			wantErr: "need the NetworkPolicy",
		},
		"listener from, without the policy": {
			changes: fields{"websocket": map[string]any{"from": peers(1)}, "monitor": map[string]any{"networkPolicy": false}},
			wantErr: "need the NetworkPolicy",
		},
		"empty service settings": {
			changes: fields{"service": map[string]any{"loadBalancerSourceRanges": []any{}, "loadBalancerClass": ""}},
		},
		"source ranges": {
			changes: sourceRanges("203.0.113.5/32", " 10.0.0.0/8", "fd00::/8", "::/0", "1:2:3:4:5:6:7:8/128"),
		},
		"range without a prefix":   {changes: sourceRanges("203.0.113.5"), wantErr: "loadBalancerSourceRanges[0]"},
		"range with a long prefix": {changes: sourceRanges("10.0.0.0/33"), wantErr: "loadBalancerSourceRanges[0]"},
		"range with a large octet": {changes: sourceRanges("10.0.256.0/24"), wantErr: "loadBalancerSourceRanges[0]"},
		"peer without a prefix length": {
			changes: fields{"clientsFrom": []any{map[string]any{"ipBlock": map[string]any{"cidr": "203.0.113.5"}}}},
			wantErr: "spec.clientsFrom[0].ipBlock.cidr",
		},
		"empty peer": {
			changes: exporter(fields{"from": []any{map[string]any{}}}),
			wantErr: "spec.exporter.from[0]",
		},
		"exporter with most peers": {changes: exporter(fields{"from": peers(64)})},
		"exporter with too many peers": {
			changes: exporter(fields{"from": peers(65)}),
			wantErr: "spec.exporter.from: Too many: 65",
		},
		"monitor empty": {changes: fields{"monitor": map[string]any{}}},
		"server tags": {
			changes: tags(fields{"region": "eu-1", "A.b_c-9": "", strings.Repeat("k", 63): strings.Repeat("v", 63)}),
		},
		"server tag with a space":   {changes: tags(fields{"region": "eu 1"}), wantErr: tagValueRefused},
		"server tag with a colon":   {changes: tags(fields{"a:b": "c"}), wantErr: tagKeyRefused},
		"server tag without a key":  {changes: tags(fields{"": "c"}), wantErr: tagsTooLong},
		"server tag key too long":   {changes: tags(fields{strings.Repeat("k", 64): "v"}), wantErr: tagsTooLong},
		"server tag value too long": {changes: tags(fields{"k": strings.Repeat("v", 64)}), wantErr: tagsTooLong},
		"maximum server tags":       {changes: tags(labels(15))},
		"too many server tags":      {changes: tags(labels(16)), wantErr: "spec.serverTags: Too many: 16"},
		"pod template empty":        {changes: fields{"podTemplate": map[string]any{}}},
		"pod metadata empty":        {changes: meta(fields{})},
		"maximum pod labels":        {changes: meta(fields{"labels": map[string]any(labels(64))})},
		"too many pod labels": {
			changes: meta(fields{"labels": map[string]any(labels(65))}),
			wantErr: "spec.podTemplate.metadata.labels: Too many: 65",
		},
		"too many pod annotations": {
			changes: meta(fields{"annotations": map[string]any(labels(65))}),
			wantErr: "spec.podTemplate.metadata.annotations: Too many: 65",
		},
		"maximum pod annotations": {changes: meta(fields{"annotations": map[string]any(labels(64))})},
		"claim metadata empty":    {changes: claimMeta(fields{})},
		"maximum claim metadata": {
			changes: claimMeta(fields{"labels": map[string]any(labels(64)), "annotations": map[string]any(labels(64))}),
		},
		"too many claim labels": {
			changes: claimMeta(fields{"labels": map[string]any(labels(65))}),
			wantErr: "spec.jetstream.volumeClaimTemplate.metadata.labels: Too many: 65",
		},
		"too many claim annotations": {
			changes: claimMeta(fields{"annotations": map[string]any(labels(65))}),
			wantErr: "spec.jetstream.volumeClaimTemplate.metadata.annotations: Too many: 65",
		},
		"pod spec no object": {
			changes: fields{"podTemplate": map[string]any{"spec": "x"}},
			wantErr: "spec.podTemplate.spec: Invalid value: \"string\"",
		},
		"client TLS without a Secret": {
			changes: fields{"tls": map[string]any{}},
			wantErr: "set exactly one of secretRef and certManager",
		},
		"client TLS with no name": {
			changes: fields{"tls": map[string]any{"secretRef": named("")}},
			wantErr: "spec.tls.secretRef.name",
		},
		"client TLS": {changes: fields{"tls": map[string]any{"secretRef": named(strings.Repeat("a", 253))}}},
		"client TLS with too long a name": {
			changes: fields{"tls": map[string]any{"secretRef": named(strings.Repeat("a", 254))}},
			wantErr: "spec.tls.secretRef.name: Too long",
		},
		"client TLS without name": {
			changes: fields{"tls": map[string]any{"secretRef": map[string]any{}}},
			wantErr: "spec.tls.secretRef.name: Required value",
		},
		"routes TLS without name": {
			changes: routesTLS(fields{"secretRef": map[string]any{}}),
			wantErr: "spec.routes.tls.secretRef.name: Required value",
		},
		"routes TLS with an empty name": {
			changes: routesTLS(fields{"secretRef": named("")}),
			wantErr: "spec.routes.tls.secretRef.name",
		},
		"routes TLS at max length": {changes: routesTLS(fields{"secretRef": named(strings.Repeat("a", 253))})},
		"routes TLS with too long a name": {
			changes: routesTLS(fields{"secretRef": named(strings.Repeat("a", 254))}),
			wantErr: "spec.routes.tls.secretRef.name: Too long",
		},
		"routes empty":               {changes: fields{"routes": map[string]any{}}},
		"routes TLS empty":           {changes: routesTLS(fields{})},
		"routes TLS off":             {changes: routesTLS(fields{"enabled": false})},
		"routes TLS by a Secret":     {changes: routesTLS(fields{"secretRef": named("s")})},
		"routes TLS on, by a Secret": {changes: routesTLS(fields{"enabled": true, "secretRef": named("s")})},
		"routes TLS off, by a Secret": {
			changes: routesTLS(fields{"enabled": false, "secretRef": named("s")}),
			wantErr: secretRefused,
		},
		"jetstream, nothing else": {changes: jetstream(fields{})},
		"jetstream limits empty":  {changes: jetstreamLimits(fields{})},
		"jetstream limits":        {changes: jetstreamLimits(fields{"maxMemoryStore": "1Gi", "maxFileStore": int64(0)})},
		"jetstream memory below zero": {
			changes: jetstreamLimits(fields{"maxMemoryStore": "-1"}),
			wantErr: "spec.jetstream.limits.maxMemoryStore: Invalid value: \"-1\": must not be negative",
		},
		"jetstream file below zero": {
			changes: jetstreamLimits(fields{"maxFileStore": int64(-1)}),
			wantErr: "spec.jetstream.limits.maxFileStore: Invalid value: -1: must not be negative",
		},
		"jetstream always synced": {changes: jetstream(fields{"syncInterval": "always"})},
		"jetstream sync interval": {changes: jetstream(fields{"syncInterval": "1500ms"})},
		"jetstream zero sync interval": {
			changes: jetstream(fields{"syncInterval": "0s"}),
			wantErr: "spec.jetstream.syncInterval: Invalid value: \"0s\"",
		},
		"jetstream sync interval in hours": {
			changes: jetstream(fields{"syncInterval": "1h"}),
			wantErr: "spec.jetstream.syncInterval: Invalid value: \"1h\"",
		},
		"payload with a unit of nats-server": {changes: fields{"maxPayload": "8MB"}, wantErr: "such as 8Mi for 8MB"},
		"jetstream limit no quantity": {
			changes: jetstreamLimits(fields{"maxFileStore": "a lot"}),
			wantErr: "spec.jetstream.limits.maxFileStore",
		},
		"lame duck at its limits": {changes: lameDuck(fields{"duration": "30s", "gracePeriod": "29s"})},
		"lame duck too short": {
			changes: lameDuck(fields{"duration": "29s"}),
			wantErr: "must be from 30s to 5m",
		},
		"lame duck too long":       {changes: lameDuck(fields{"duration": "5m1s"}), wantErr: "must be from 30s to 5m"},
		"lame duck without a unit": {changes: lameDuck(fields{"duration": "60"}), wantErr: "spec.lameDuck.duration"},
		"lame duck without a grace period": {
			changes: lameDuck(fields{"gracePeriod": "0s"}),
			wantErr: "must be at least 1s",
		},
		"lame duck only a grace period": {
			changes: lameDuck(fields{"duration": "30s", "gracePeriod": "30s"}),
			wantErr: "must be less than duration",
		},
		"lame duck grace period above the default": {
			changes: lameDuck(fields{"gracePeriod": "120s"}),
			wantErr: "must be less than duration",
		},
		"auth empty": {
			changes: fields{"auth": map[string]any{}},
			wantErr: "spec.auth.trustRef: Required value",
		},
		"auth without a trust": {
			changes: auth(fields{"trustRef": nil, "resolver": "Full"}),
			wantErr: "spec.auth.trustRef: Required value",
		},
		"auth":                {changes: auth(nil)},
		"auth with jetstream": {changes: fields{"auth": auth(nil)["auth"], "jetstream": map[string]any{}}},
		"trust without name": {
			changes: trustRef(fields{"namespace": "nats-system"}),
			wantErr: "spec.auth.trustRef.name: Required value",
		},
		"trust with an empty name": {
			changes: trustRef(fields{"name": ""}),
			wantErr: "spec.auth.trustRef.name: Invalid value: \"\"",
		},
		"trust name at max length": {changes: trustRef(fields{"name": strings.Repeat("a", 253)})},
		"trust name too long": {
			changes: trustRef(fields{"name": strings.Repeat("a", 254)}),
			wantErr: "spec.auth.trustRef.name: Too long",
		},
		"trust with an empty namespace": {
			changes: trustRef(fields{"name": "main", "namespace": ""}),
			wantErr: "spec.auth.trustRef.namespace: Invalid value: \"\"",
		},
		"trust namespace at max length": {changes: trustRef(fields{"name": "main", "namespace": strings.Repeat("a", 63)})},
		"trust namespace too long": {
			changes: trustRef(fields{"name": "main", "namespace": strings.Repeat("a", 64)}),
			wantErr: "spec.auth.trustRef.namespace: Too long",
		},
		"resolver full":  {changes: auth(fields{"resolver": "Full"})},
		"resolver cache": {changes: auth(fields{"resolver": "Cache"})},
		"resolver memory": {
			changes: auth(fields{"resolver": "Memory"}),
			wantErr: `spec.auth.resolver: Unsupported value: "Memory": supported values: "Full", "Cache"`,
		},
		"resolver empty": {changes: auth(fields{"resolver": ""}), wantErr: "spec.auth.resolver: Unsupported value"},
		"system credentials empty": {
			changes: auth(fields{"systemCredentials": map[string]any{}}),
			wantErr: "spec.auth.systemCredentials.secretKeyRef: Required value",
		},
		"system credentials":              {changes: systemCredentials(fields{"name": "system"})},
		"system credentials, another key": {changes: systemCredentials(fields{"name": "system", "key": "sys.creds"})},
		"system credentials without name": {
			changes: systemCredentials(fields{"key": "user.creds"}),
			wantErr: "spec.auth.systemCredentials.secretKeyRef.name: Required value",
		},
		"system credentials, empty name": {
			changes: systemCredentials(fields{"name": ""}),
			wantErr: "spec.auth.systemCredentials.secretKeyRef.name: Invalid value: \"\"",
		},
		"system credentials at max length": {
			changes: systemCredentials(fields{"name": strings.Repeat("a", 253), "key": strings.Repeat("a", 253)}),
		},
		"system credentials, long name": {
			changes: systemCredentials(fields{"name": strings.Repeat("a", 254)}),
			wantErr: "spec.auth.systemCredentials.secretKeyRef.name: Too long",
		},
		"system credentials, empty key": {
			changes: systemCredentials(fields{"name": "system", "key": ""}),
			wantErr: "spec.auth.systemCredentials.secretKeyRef.key: Invalid value: \"\"",
		},
		"system credentials, long key": {
			changes: systemCredentials(fields{"name": "system", "key": strings.Repeat("a", 254)}),
			wantErr: "spec.auth.systemCredentials.secretKeyRef.key: Too long",
		},
		"jetstream claim without a spec": {
			changes: jetstream(fields{"volumeClaimTemplate": map[string]any{}}),
			wantErr: "spec.jetstream.volumeClaimTemplate.spec: Required value",
		},
	}

	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			err := e.Client.Create(t.Context(), cluster(ns, "x", c.changes), client.DryRunAll)
			expectValidation(t, err, c.wantErr)
		})
	}
}

// TestNATSName checks that names are usable in host names.
func TestNATSName(t *testing.T) {
	e := start(t)
	ns := e.Namespace(t)
	for name, wantErr := range map[string]string{
		"a":                     "",
		"demo-1":                "",
		strings.Repeat("a", 40): "",
		strings.Repeat("a", 41): "name must be at most 40 characters, so that the names derived from it fit in 63",
		"1st":                   "name must start with a letter and contain no dots, because it is used as a Service name",
		"a.b":                   "name must start with a letter and contain no dots, because it is used as a Service name",
	} {
		t.Run(name, func(t *testing.T) {
			expectValidation(t, e.Client.Create(t.Context(), cluster(ns, name, nil), client.DryRunAll), wantErr)
		})
	}
}

// TestNATSUpdate checks which NatsCluster updates are allowed.
func TestNATSUpdate(t *testing.T) {
	e := start(t)
	ns := e.Namespace(t)
	with := func(version string) fields { return fields{"version": version} }

	sized := func(replicas int64, js any) fields { return fields{"replicas": replicas, "jetstream": js} }
	on := map[string]any{}
	trusting := func(trust string, js any, f fields) fields {
		all := fields{"trustRef": named(trust)}
		maps.Copy(all, f)
		return fields{"auth": map[string]any(all), "jetstream": js}
	}
	limited := map[string]any{"limits": map[string]any{"maxMemoryStore": "1Gi"}}

	cases := map[string]struct {
		from, to fields
		wantErr  string
	}{
		"patch up":                       {from: with("2.15.2"), to: with("2.15.30"), wantErr: ""},
		"patch down":                     {from: with("2.15.30"), to: with("2.15.2"), wantErr: ""},
		"minor up by one":                {from: with("2.15.9"), to: with("2.16.0"), wantErr: ""},
		"minor down by one":              {from: with("2.17.0"), to: with("2.16.9"), wantErr: ""},
		"minor up by two":                {from: with("2.15.9"), to: with("2.17.0"), wantErr: versionSteps},
		"minor down by two":              {from: with("2.17.0"), to: with("2.15.9"), wantErr: versionSteps},
		"major up":                       {from: with("2.15.0"), to: with("3.15.0"), wantErr: versionSteps},
		"major down":                     {from: with("3.15.0"), to: with("2.15.0"), wantErr: versionSteps},
		"one to three with jetstream":    {from: sized(1, on), to: sized(3, on), wantErr: standaloneBoundary},
		"one to two with other limits":   {from: sized(1, on), to: sized(2, limited), wantErr: standaloneBoundary},
		"three to one with jetstream":    {from: sized(3, on), to: sized(1, on), wantErr: standaloneBoundary},
		"three to five with jetstream":   {from: sized(3, on), to: sized(5, on), wantErr: ""},
		"three to two with jetstream":    {from: sized(3, on), to: sized(2, on), wantErr: ""},
		"one to three without jetstream": {from: sized(1, nil), to: sized(3, nil), wantErr: ""},
		"three to one without jetstream": {from: sized(3, nil), to: sized(1, nil), wantErr: ""},
		"jetstream on":                   {from: sized(3, nil), to: sized(3, on), wantErr: jetstreamImmutable},
		"jetstream on while growing":     {from: sized(1, nil), to: sized(3, on), wantErr: jetstreamImmutable},
		"jetstream off":                  {from: sized(3, on), to: sized(3, nil), wantErr: jetstreamImmutable},
		"jetstream changed":              {from: sized(3, on), to: sized(3, limited), wantErr: ""},
		"routes TLS off": {
			from:    fields{},
			to:      routesTLS(fields{"enabled": false}),
			wantErr: routesImmutable,
		},
		"routes TLS on": {
			from:    routesTLS(fields{"enabled": false}),
			to:      fields{},
			wantErr: routesImmutable,
		},
		"routes TLS by a Secret": {
			from:    fields{},
			to:      routesTLS(fields{"secretRef": named("s")}),
			wantErr: routesImmutable,
		},
		"routes TLS by another Secret": {
			from:    routesTLS(fields{"secretRef": named("s")}),
			to:      routesTLS(fields{"secretRef": named("t")}),
			wantErr: routesImmutable,
		},
		"a scale-up with cert-manager is reverted": {
			from:    routesTLS(fields{"certManager": map[string]any{"issuerRef": named("ca")}}),
			to:      sized(1, nil),
			wantErr: "",
		},
		"routes TLS explicitly enabled": {from: fields{}, to: routesTLS(fields{"enabled": true}), wantErr: ""},
		"auth on with jetstream":        {from: jetstream(fields{}), to: trusting("main", on, nil), wantErr: authImmutable},
		"auth off with jetstream":       {from: trusting("main", on, nil), to: jetstream(fields{}), wantErr: authImmutable},
		"another trust with jetstream":  {from: trusting("main", on, nil), to: trusting("other", on, nil), wantErr: ""},
		"auth changed with jetstream": {
			from:    trusting("main", on, nil),
			to:      trusting("main", on, fields{"resolver": "Cache"}),
			wantErr: "",
		},
		"auth on without jetstream":    {from: fields{}, to: auth(nil), wantErr: authImmutable},
		"auth off without jetstream":   {from: auth(nil), to: fields{}, wantErr: authImmutable},
		"auth on along with jetstream": {from: fields{}, to: trusting("main", on, nil), wantErr: jetstreamImmutable},
		"routes TLS off, Secret stays": {
			from:    routesTLS(fields{"secretRef": named("s")}),
			to:      routesTLS(fields{"secretRef": named("s"), "enabled": false}),
			wantErr: secretRefused,
		},
	}

	n := 0
	for name, c := range cases {
		n++
		object := cluster(ns, fmt.Sprintf("u-%d", n), c.from)
		t.Run(name, func(t *testing.T) {
			if err := e.Client.Create(t.Context(), object); err != nil {
				t.Fatal(err)
			}
			next := cluster(ns, object.GetName(), c.to)
			next.SetResourceVersion(object.GetResourceVersion())
			expectValidation(t, e.Client.Update(t.Context(), next, client.DryRunAll), c.wantErr)
		})
	}
}

func TestNATSSuspension(t *testing.T) {
	e := start(t)
	ns := e.Namespace(t)
	const (
		refused = "cannot be suspended during a repair, or while a server is removed or replaced"
		since   = "2030-01-01T00:00:00Z"
	)
	suspended := fields{"maintenance": map[string]any{"suspended": true}}
	withoutBudget := fields{"podDisruptionBudget": map[string]any{"enabled": false}}
	removing := fields{"removals": []any{map[string]any{"name": "x-2", "phase": "Evacuating", "since": since}}}
	repairing := fields{"repair": map[string]any{"server": "x-2", "since": since}}

	for name, c := range map[string]struct {
		status, from, to fields
		wantErr          string
	}{
		"idle":                  {to: suspended},
		"removal":               {status: removing, to: suspended, wantErr: refused},
		"repair":                {status: repairing, to: suspended, wantErr: refused},
		"budget-during-repair":  {status: repairing, to: withoutBudget},
		"resume-during-removal": {status: removing, from: suspended},
		"edit-during-removal":   {status: removing, from: suspended, to: and(suspended, withoutBudget)},
	} {
		t.Run(name, func(t *testing.T) {
			object := cluster(ns, name, c.from)
			withStatus(t, e, object, c.status)

			next := cluster(ns, name, c.to)
			next.SetResourceVersion(object.GetResourceVersion())
			expectValidation(t, e.Client.Update(t.Context(), next, client.DryRunAll), c.wantErr)
		})
	}
}

// TestNATSSpecIsStoredAsSent checks that no defaults are added and that unknown fields are pruned, except in the Pod
// spec.
func TestNATSSpecIsStoredAsSent(t *testing.T) {
	e := start(t)
	ns := e.Namespace(t)
	pod := map[string]any{
		"containers": []any{map[string]any{"name": "nats", "madeUp": []any{int64(1), nil, "x"}}},
		"alsoMadeUp": map[string]any{},
	}
	sent := cluster(ns, "x", fields{
		"podTemplate": map[string]any{"spec": pod, "madeUp": "x"}, "jetstream": map[string]any{"madeUp": "x"}, "madeUp": "x",
	})
	if err := e.Client.Create(t.Context(), sent.DeepCopy()); err != nil {
		t.Fatal(err)
	}
	stored := cluster(ns, "x", nil)
	if err := e.Client.Get(t.Context(), client.ObjectKeyFromObject(stored), stored); err != nil {
		t.Fatal(err)
	}

	want := map[string]any{
		"version": "2.15.4", "replicas": int64(3), "podTemplate": map[string]any{"spec": pod}, "jetstream": map[string]any{},
	}
	if diff := cmp.Diff(want, stored.Object["spec"]); diff != "" {
		t.Errorf("stored spec (-want +got):\n%s", diff)
	}
	if status := stored.Object["status"]; !cmp.Equal(status, map[string]any{"observedGeneration": int64(0)}) {
		t.Errorf("a new object has the status %v", status)
	}

	strict := client.FieldValidation(metav1.FieldValidationStrict)
	err := e.Client.Create(t.Context(), cluster(ns, "y", fields{"madeUp": "x"}), strict, client.DryRunAll)
	if err == nil || !strings.Contains(err.Error(), `unknown field "spec.madeUp"`) {
		t.Errorf("strict validation does not name the unknown field: %v", err)
	}
}

func TestNATSDefaultsCredentialsKey(t *testing.T) {
	e := start(t)
	ns := e.Namespace(t)
	object := cluster(ns, "x", systemCredentials(fields{"name": "system"}))
	if err := e.Client.Create(t.Context(), object); err != nil {
		t.Fatal(err)
	}

	want := cluster(ns, "x", systemCredentials(fields{"name": "system", "key": "user.creds"})).Object["spec"]
	if diff := cmp.Diff(want, object.Object["spec"]); diff != "" {
		t.Errorf("stored spec (-want +got):\n%s", diff)
	}
}

// TestSamples creates every manifest in config/samples with strict field validation.
func TestSamples(t *testing.T) { expectManifestsAccepted(t, env.Samples(t)) }
func TestPages(t *testing.T)   { expectManifestsAccepted(t, env.Pages(t)) }

func expectManifestsAccepted(t *testing.T, files map[string][]*unstructured.Unstructured) {
	t.Helper()
	e := start(t)
	for file, objects := range files {
		if !isInstalled(objects[0]) {
			continue
		}
		t.Run(file, func(t *testing.T) {
			ns := e.Namespace(t)
			for _, object := range objects {
				if strings.HasPrefix(object.GetKind(), "Garage") && !isInstalled(object) {
					continue // a sample can span systems, and Garage has another minimum version
				}
				object.SetNamespace(ns)
				if err := e.Client.Create(t.Context(), object, client.FieldValidation(metav1.FieldValidationStrict)); err != nil {
					t.Error(err)
				}
			}
		})
	}
}

func lameDuck(times fields) fields { return fields{"lameDuck": map[string]any(times)} }

func sourceRanges(ranges ...any) fields {
	return fields{"service": map[string]any{"type": "LoadBalancer", "loadBalancerSourceRanges": ranges}}
}
