package addresses

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/yaml"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

func decode(t *testing.T, into client.Object, name, fields string) client.Object {
	t.Helper()
	must.Succeed(t, yaml.UnmarshalStrict(fmt.Appendf(nil, "{metadata: {name: %s, namespace: x}, %s}", name, fields), into))
	return into
}

func tlsSecret(name string, hosts ...string) *corev1.Secret {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{DNSNames: hosts}
	der := must.Get(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))
	return &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: "x", Name: name},
		Data:       map[string][]byte{corev1.TLSCertKey: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})},
	}
}

func TestPreviewNamesWhatClientsLose(t *testing.T) {
	nats := func(spec string) client.Object {
		return decode(t, &natscluster.NatsCluster{}, "q", "spec: {replicas: 3, "+spec+"}")
	}
	garage := func(spec string) client.Object {
		return decode(t, &v1beta2.GarageCluster{}, "g", "spec: {storage: {replicas: 3}, "+spec+"}")
	}
	node := func(spec string) client.Object {
		return decode(t, &garagev1beta1.GarageNode{}, "one", "spec: {clusterRef: {name: g}, storage: {}, "+spec+"}")
	}
	bucket := func(spec string) client.Object {
		return decode(t, &garagev1beta1.GarageBucket{}, "b",
			"spec: {clusterRef: {name: g}, "+spec+"}, status: {globalAlias: b}")
	}
	live := fake.NewClientBuilder().WithScheme(kube.Scheme).WithObjects(
		garage(""), node(""), tlsSecret("both", "a.test", "b.test"), tlsSecret("all", "*.test"),
		decode(t, &corev1.Service{}, "g", "spec: {clusterIPs: [10.0.0.1, 'fd00::1']}"),
		decode(t, &corev1.Service{}, "q",
			"spec: {ports: [{name: client, nodePort: 30222}]}, status: {loadBalancer: {ingress: [{ip: 192.0.2.1}]}}"),
	).Build()

	const (
		gone    = ": will stop working, with no successor"
		moved   = ": will stop working; use "
		inside  = ": will stop working; only clients inside Kubernetes can use "
		clients = "q.x.svc:4222, q-headless.x.svc:4222"
		noWeb   = "webApi: {enabled: false}, "
		site    = "website: {enabled: true}, "
	)
	for name, c := range map[string]struct {
		before, after client.Object
		steps         preview.Steps
		secrets       map[string]*corev1.Secret
		want          []string
	}{
		"NATS gains addresses": {before: nats(""), after: nats("websocket: {}, service: {type: LoadBalancer}")},
		"Garage gains addresses": {
			before: garage(""),
			after:  garage("gateway: {}, k2vApi: {}, s3Exposure: {hostnames: [a.test], ingress: {}}"),
		},
		"admin port leaves a load balancer": {
			before: garage(""),
			after:  garage("network: {service: {type: LoadBalancer}}"),
			want:   []string{"g.x.svc:3903" + moved + "g-headless.x.svc:3903"},
		},
		"port changes": {
			before: garage("gateway: {}"),
			after:  garage("gateway: {}, s3Api: {bindPort: 80}"),
			want:   []string{"g.x.svc:3900" + moved + "g.x.svc:80", "g-gateway.x.svc:3900" + moved + "g-gateway.x.svc:80"},
		},
		"ports are exchanged": {
			before: garage(""),
			after:  garage("s3Api: {bindPort: 3902}, webApi: {bindPort: 3900}"),
			want:   []string{"g.x.svc:3900" + moved + "g.x.svc:3902", "g.x.svc:3902" + moved + "g.x.svc:3900"},
		},
		"port is renamed": {
			before: garage(""),
			after:  garage("network: {service: {ports: [{listener: s3, name: api}]}}"),
			want:   []string{"g.x.svc:3900: the port name s3 will stop working; use api"},
		},
		"websites are disabled": {before: garage(""), after: garage(noWeb), want: []string{"g.x.svc:3902, *.g.x.svc" + gone}},
		"no gateway is left": {
			before: garage(noWeb + "gateway: {}"),
			after:  garage(noWeb + "gateway: {replicas: 0}"),
			want:   []string{"g-gateway.x.svc:3900" + moved + "g.x.svc:3900", "g-gateway.x.svc:3903" + moved + "g.x.svc:3903"},
		},
		"single stack": {
			before: garage(noWeb + "network: {service: {ipFamilyPolicy: PreferDualStack}}"),
			after:  garage(noWeb),
			want: []string{
				"[fd00::1]:3900 (Service g)" + moved + "g.x.svc:3900", "[fd00::1]:3903 (Service g)" + moved + "g.x.svc:3903",
			},
		},
		"root domain changes": {
			before: garage("s3Api: {rootDomain: .a.test}"),
			after:  garage("s3Api: {rootDomain: b.test}"),
			want:   []string{"*.a.test" + moved + "*.b.test"},
		},
		"host is renamed": {
			before: garage("s3Exposure: {hostnames: [c.test, a.test], ingress: {}}"),
			after:  garage("s3Exposure: {hostnames: [c.test, b.test], ingress: {}}"),
			want:   []string{"a.test (default IngressClass)" + moved + "b.test (default IngressClass)"},
		},
		"Ingress becomes an HTTPRoute": {
			before: garage("s3Exposure: {hostnames: [a.test], ingress: {ingressClassName: public}}"),
			after:  garage("s3Exposure: {hostnames: [a.test], gateway: {parentRefs: [{name: edge}]}}"),
			want:   []string{"a.test (public IngressClass): will move to Gateway x/edge, so its IP can change"},
		},
		"node loses its public endpoint": {
			before: node("publicEndpoint: {type: NodePort, nodePort: {basePort: 30901}}"),
			after:  node(""),
			want: []string{
				"one-rpc.x.svc:3901" + moved + "g-headless.x.svc:3901",
				"NODE:30901 (Service one-rpc)" + inside + "g-headless.x.svc:3901",
			},
		},
		"bucket is renamed": {
			before: bucket(site),
			after:  bucket(site + "globalAlias: c"),
			want:   []string{"s3://b" + moved + "s3://c", "b.g.x.svc" + moved + "c.g.x.svc"},
		},
		"local alias is renamed": {
			before: bucket("localAliases: [{keyRef: app, alias: old}]"),
			after:  bucket("localAliases: [{keyRef: app, alias: new}]"),
			want:   []string{"s3://old (GarageKey app)" + moved + "s3://new (GarageKey app)"},
		},
		"Ingress is removed": {
			before: garage("s3Exposure: {hostnames: [a.test], ingress: {tlsSecretName: both}}"),
			after:  garage(""),
			want:   []string{"a.test (default IngressClass)" + inside + "g.x.svc:3900, without TLS"},
		},
		"traffic becomes local": {
			before: garage(noWeb + "network: {service: {type: NodePort}}"),
			after:  garage(noWeb + "network: {service: {type: NodePort, externalTrafficPolicy: Local}}"),
			want:   []string{"NODE:NODE-PORT (Service g): will answer only on the Nodes that run a member"},
		},
		"website is disabled": {
			before: bucket(site + "websiteExposure: {hostnames: [a.test], ingress: {}}"),
			after:  bucket("websiteExposure: {hostnames: [a.test], ingress: {}}"),
			want:   []string{"b.g.x.svc, a.test (default IngressClass)" + gone},
		},
		"listener is removed": {before: nats("mqtt: {}"), after: nats(""), want: []string{"q-mqtt.x.svc:1883" + gone}},
		"port leaves the client Service": {
			before: nats("websocket: {}, servicePorts: [websocket]"),
			after:  nats("websocket: {}"),
			want:   []string{"q.x.svc:8080" + moved + "q-websocket.x.svc:8080"},
		},
		"load balancer becomes a node port": {
			before: nats("service: {type: LoadBalancer, annotations: {" + annotationHostname + ": a.test}}"),
			after:  nats("service: {type: NodePort}"),
			want:   []string{"a.test:4222 (Service q), 192.0.2.1:4222 (Service q)" + moved + "NODE:30222 (Service q)"},
		},
		"server leaves": {
			before: nats(""),
			after:  nats(""),
			steps: preview.Steps{
				{Action: preview.Replace, Targets: []string{"q-1"}}, {Action: preview.Drain, Targets: []string{"q-2"}},
			},
			want: []string{"q-2-0.q-headless.x.svc" + moved + "q.x.svc"},
		},
		"clients are restricted": {
			before: nats(""),
			after:  nats("clientsFrom: [{podSelector: {}}]"),
			want:   []string{clients + ": will admit only the clients that the spec lists"},
		},
		"outside clients are restricted": {
			before: nats("service: {type: NodePort}"),
			after:  nats("service: {type: NodePort}, clientsFrom: [{podSelector: {}}]"),
			want: []string{
				"q.x.svc:4222, NODE:30222 (Service q), q-headless.x.svc:4222: will admit only the clients that the spec lists",
			},
		},
		"load balancer gets other settings": {
			before: nats("service: {type: LoadBalancer}"),
			after:  nats("service: {type: LoadBalancer, annotations: {internal: 'true'}}"),
			want: []string{
				"192.0.2.1:4222 (Service q): can change with the annotations or the requested IP, depending on the provider",
			},
		},
		"node port gets another name": {
			before: nats("service: {type: NodePort, annotations: {" + annotationHostname + ": a.test}}"),
			after:  nats("service: {type: NodePort, annotations: {" + annotationHostname + ": b.test}}"),
			want:   []string{"a.test:30222 (Service q)" + moved + "b.test:30222 (Service q)"},
		},
		"node gets another external host": {
			before: node("publicEndpoint: {type: NodePort, nodePort: {externalAddresses: [a.test]}}"),
			after:  node("publicEndpoint: {type: NodePort, nodePort: {externalAddresses: [b.test]}}"),
			want:   []string{"a.test (RPC host of one)" + moved + "b.test (RPC host of one)"},
		},
		"restriction ends": {before: nats("clientsFrom: [{podSelector: {}}]"), after: nats("")},
		"source range is removed": {
			before: nats("service: {type: LoadBalancer, loadBalancerSourceRanges: [10.0.0.0/8, 11.0.0.0/8]}"),
			after:  nats("service: {type: LoadBalancer, loadBalancerSourceRanges: [10.0.0.0/8]}"),
			want:   []string{"192.0.2.1:4222 (Service q): the list of admitted clients will lose 11.0.0.0/8"},
		},
		"TLS ends": {
			before: nats("tls: {secretRef: {name: both}}"),
			after:  nats(""),
			want:   []string{clients + ": will no longer offer TLS"},
		},
		"dnsNames replace the defaults": {
			before: nats("mqtt: {tls: {certManager: {}}}"),
			after:  nats("mqtt: {tls: {certManager: {dnsNames: [a.test]}}}"),
			want: []string{
				"q-mqtt, q-mqtt.x, q-mqtt.x.svc, q-mqtt.x.svc.cluster.local: will no longer be in the mqtt certificate; use a.test",
			},
		},
		"wildcard keeps the names": {
			before: nats("tls: {secretRef: {name: both}}"),
			after:  nats("tls: {secretRef: {name: all}}"),
		},
		"Secret is edited": {
			before:  nats("tls: {secretRef: {name: both}}"),
			after:   nats("tls: {secretRef: {name: both}}"),
			secrets: map[string]*corev1.Secret{"both": tlsSecret("both", "a.test")},
			want:    []string{"b.test: will no longer be in the client certificate; use a.test"},
		},
		"Secret is missing": {
			before: nats("tls: {secretRef: {name: both}}"),
			after:  nats("tls: {secretRef: {name: new}}"),
			want:   []string{`: The names of the client certificate are not compared: secrets "new" not found.`},
		},
	} {
		edit := Edit{Live: live, Before: c.before, After: c.after, Steps: c.steps, Secrets: c.secrets}
		unchanged := Edit{Live: live, Before: c.before, After: c.before.DeepCopyObject().(client.Object)}

		var got []string
		for _, step := range must.Get(edit.Preview(t.Context())) {
			if step.Action != preview.Gain {
				got = append(got, strings.Join(step.Targets, ", ")+": "+step.Reason)
			}
		}

		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
		if steps := must.Get(unchanged.Preview(t.Context())); len(steps) > 0 {
			t.Errorf("%s: steps without the edit = %v, want none", name, steps)
		}
	}
}

func TestPreviewNamesWhoGainsAccess(t *testing.T) {
	const balancer = "service: {type: LoadBalancer, loadBalancerSourceRanges: [%s]}"
	for name, c := range map[string]struct{ before, after, want string }{
		"a node port":         {after: "service: {type: NodePort}", want: "will be reachable from outside Kubernetes"},
		"no more peers":       {before: "clientsFrom: [{podSelector: {}}]", want: "will admit every client"},
		"no more balancer":    {before: fmt.Sprintf(balancer, ""), after: "service: {type: NodePort}"},
		"a part of the range": {before: fmt.Sprintf(balancer, "10.0.0.0/8"), after: fmt.Sprintf(balancer, "10.1.0.0/16")},
		"no more ranges": {
			before: fmt.Sprintf(balancer, "10.0.0.0/8"),
			after:  fmt.Sprintf(balancer, ""),
			want:   "will admit every client",
		},
		"a wider range": {
			before: fmt.Sprintf(balancer, "10.1.0.0/16"),
			after:  fmt.Sprintf(balancer, "10.0.0.0/8"),
			want:   "will admit more clients: 10.0.0.0/8",
		},
	} {
		edit := Edit{
			Live:   fake.NewClientBuilder().WithScheme(kube.Scheme).Build(),
			Before: decode(t, &natscluster.NatsCluster{}, "q", "spec: {"+c.before+"}"),
			After:  decode(t, &natscluster.NatsCluster{}, "q", "spec: {"+c.after+"}"),
		}

		var got string
		for _, step := range must.Get(edit.Preview(t.Context())) {
			if step.Action == preview.Gain {
				got += step.Reason
			}
		}

		if got != c.want {
			t.Errorf("%s: gain = %q, want %q", name, got, c.want)
		}
	}
}

func TestPreviewNamesTheUsersOwnRoutes(t *testing.T) {
	route := func(kind, metadata, spec string) *unstructured.Unstructured {
		version := map[string]string{"Ingress": "networking.k8s.io/v1", "HTTPRoute": "gateway.networking.k8s.io/v1"}[kind]
		object := &unstructured.Unstructured{}
		must.Succeed(t, yaml.Unmarshal(fmt.Appendf(nil, "{apiVersion: %s, kind: %s, metadata: {namespace: x, %s}, spec: %s}",
			version, kind, metadata, spec), object))
		return object
	}
	ingress := func(metadata, port string) *unstructured.Unstructured {
		return route("Ingress", metadata, "{rules: [{http: {paths: [{backend: {service: {name: g, port: "+port+"}}}]}}]}")
	}
	const owned = "ownerReferences: [{apiVersion: garage.rajsingh.info/v1beta2, kind: GarageCluster, controller: true}]"
	live := fake.NewClientBuilder().WithScheme(kube.Scheme).WithObjects(
		ingress("name: by-number", "{number: 3900}"),
		ingress("name: by-name", "{name: s3}"),
		ingress("name: web", "{number: 3902}"),
		ingress("name: corrected", "{number: 3900}"),
		ingress("name: rendered, "+owned, "{number: 3900}"),
	).Build()

	edit := Edit{
		Live:   live,
		Before: decode(t, &v1beta2.GarageCluster{}, "g", "spec: {storage: {replicas: 3}}"),
		After:  decode(t, &v1beta2.GarageCluster{}, "g", "spec: {storage: {replicas: 3}, s3Api: {bindPort: 80}}"),
		Input: []*unstructured.Unstructured{
			ingress("name: corrected", "{number: 80}"),
			route("HTTPRoute", "name: api", "{rules: [{backendRefs: [{name: g, port: 3900}]}]}"),
			route("HTTPRoute", "name: foreign", "{rules: [{backendRefs: [{name: g, namespace: other, port: 3900}]}]}"),
		},
	}

	want := preview.Steps{{
		Action:  preview.Caution,
		Targets: []string{"Ingress by-number", "HTTPRoute api"},
		Reason:  "forwards to port 3900 of Service g, which will no longer serve s3; use port 80 of Service g",
	}}
	if diff := cmp.Diff(want, must.Get(edit.Preview(t.Context()))[1:]); diff != "" {
		t.Errorf("steps after that for the address (-want +got):\n%s", diff)
	}
}

func TestEditedRouteNeedsALook(t *testing.T) {
	route := func(host, parents string) client.Object {
		return decode(t, &v1beta2.GarageCluster{}, "g",
			"spec: {storage: {replicas: 3}, s3Exposure: {hostnames: ["+host+"], gateway: {parentRefs: ["+parents+"]}}}")
	}
	live := fake.NewClientBuilder().WithScheme(kube.Scheme).Build()
	for want, after := range map[preview.Action]client.Object{
		preview.Lose: route("s3.tset", "{name: inner}"),
		preview.Gain: route("s3.test", "{name: inner}, {name: public}"),
	} {
		edit := Edit{Live: live, Before: route("s3.test", "{name: inner}"), After: after}

		if steps := must.Get(edit.Preview(t.Context())); len(steps) != 1 || !steps.Has(want) {
			t.Errorf("steps = %v, want only %s", steps, want)
		}
	}
}
