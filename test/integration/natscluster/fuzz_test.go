//go:build integration

package natscluster

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/support/specfuzz"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// seed makes the generated specs reproducible.
const seed = 20261129

// Submits random, often invalid specs. A rejection must name the field. An accepted spec must create servers or report
// the offending field. A valid cluster must be reconciled regardless of the others.
//
// The test is not parallel, because its 120 clusters saturate the API server that the package's tests share.
func TestRandomSpecs(t *testing.T) {
	tier.FullOnly(t)
	l := newLab(t)
	l.startController(controllerOptions{})
	secret, _ := selfSigned(t, "there", "f.svc")
	l.Add(secret)
	accepted := specfuzz.Create(t, l.Client, v1beta1.GroupVersion.WithKind(v1beta1.KindNatsCluster), l.Namespace,
		specGenerator{specfuzz.Generator{Rand: rand.New(rand.NewPCG(seed, seed))}}.spec)

	l.Add(plain("good", 1))
	l.Eventually(func() error {
		return l.Client.Get(t.Context(), l.Key("good-0"), &appsv1.StatefulSet{})
	}).Should(gomega.Succeed(), "an invalid cluster blocks a valid one")

	count := map[string]int{}
	for name, sent := range accepted {
		cluster := l.until(name, "reconciled", func(*v1beta1.NatsCluster) bool { return true })
		c := condition(cluster, v1beta1.ConditionProgressing)
		count[c.Reason]++

		if c.Reason == v1beta1.ReasonCreating {
			for _, server := range servers(cluster) { // a large cluster takes several reconciles
				l.Eventually(l.Client.Get).WithArguments(t.Context(), l.Key(server), &appsv1.StatefulSet{}).Should(gomega.Succeed())
			}
			continue
		}

		// Errors must name a field, and waits must name a Secret.
		word, known := map[string]string{
			v1beta1.ReasonReconcileFailed: "spec.", v1beta1.ReasonInvalidSpec: "spec.",
			v1beta1.ReasonCertificateNotReady: "Secret ",
		}[c.Reason]

		if !known || !strings.Contains(c.Message, word) {
			t.Errorf("%s without %q: %s\n%s", c.Reason, word, c.Message, specfuzz.Text(sent))
		}
	}

	specfuzz.CheckDistribution(t, len(accepted), count[v1beta1.ReasonInvalidSpec],
		count[v1beta1.ReasonReconcileFailed])
}

// The schema rejects quantities that the client cannot decode, since one would break listing all NatsClusters.
func TestUnreadableQuantity(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	for _, quantity := range []string{"1e1.5", "1e.5", "1e99999999999999999999"} {
		cluster := &unstructured.Unstructured{Object: map[string]any{
			"apiVersion": v1beta1.GroupVersion.String(), "kind": v1beta1.KindNatsCluster,
			"metadata": map[string]any{"name": "odd", "namespace": l.Namespace},
			"spec": map[string]any{
				"version": version, "replicas": int64(1), "resources": map[string]any{"limits": map[string]any{"memory": quantity}},
			},
		}}

		err := l.Client.Create(t.Context(), cluster)
		if !apierrors.IsInvalid(err) {
			t.Errorf("%s: apierrors.IsInvalid(err) = false, want true; err = %v", quantity, err)
		}
		if !strings.Contains(err.Error(), "spec.resources.limits.memory") {
			t.Errorf(`%s: l.Client.Create() error = %q, want it to contain "spec.resources.limits.memory"`, quantity, err)
		}
	}
}

// specGenerator generates random specs.
type specGenerator struct{ specfuzz.Generator }

func (d specGenerator) labels() any { return d.Labels(v1beta1.LabelCluster) }

func (d specGenerator) spec() any {
	spec := map[string]any{
		"version": version, "replicas": d.One(int64(1), int64(3), int64(3), int64(2), int64(5)),
	}
	d.Maybe(spec, 10, "version", func() any {
		return d.One("2.15.2", "2.16.0", "2.14.9", "two", "2.15.4+b1", "2.15.4-rc.1")
	})
	d.Maybe(spec, 20, "replicas", func() any { return d.One(int64(0), int64(64), int64(65), "3") })

	d.Maybe(spec, 10, "image", func() any {
		return map[string]any{
			"repository": d.One("nats", "registry.example.com:5000/a/b", "Upper", "a b", "a//b"),
			"digest":     d.One("sha256:"+strings.Repeat("0a", 32), "sha256:0a"),
		}
	})

	d.Maybe(spec, 5, "resources", d.Resources)
	d.Maybe(spec, 3, "jetstream", d.jetstream)
	d.Maybe(spec, 12, "serverTags", func() any {
		return d.One(map[string]any{"region": "a"}, map[string]any{"a,b": "c"}, map[string]any{"": ""},
			map[string]any{"a": "b c"})
	})
	d.Maybe(spec, 2, "podTemplate", d.podTemplate)
	d.Maybe(spec, 6, "exporter", d.exporter)
	d.Maybe(spec, 12, "monitor", func() any {
		return d.One(map[string]any{"networkPolicy": false}, map[string]any{"networkPolicy": "no"}, map[string]any{})
	})
	d.Maybe(spec, 8, "tls", func() any {
		return map[string]any{"secretRef": map[string]any{"name": d.One("there", "nowhere", "", "Not A Name")}}
	})

	d.Maybe(spec, 8, "routes", func() any {
		return map[string]any{
			"tls": d.One(map[string]any{"enabled": false}, map[string]any{"secretRef": map[string]any{"name": "there"}},
				map[string]any{"enabled": false, "secretRef": map[string]any{"name": "there"}}, map[string]any{}),
		}
	})
	return spec
}

func (d specGenerator) jetstream() any {
	jetstream := map[string]any{}
	d.Maybe(jetstream, 3, "limits", func() any {
		return map[string]any{d.One("maxMemoryStore", "maxFileStore").(string): d.Quantity()}
	})

	d.Maybe(jetstream, 4, "ephemeral", func() any { return d.One(true, false) })
	d.Maybe(jetstream, 2, "volumeClaimTemplate", func() any {
		claim := map[string]any{"resources": map[string]any{"requests": map[string]any{"storage": d.Quantity()}}}
		d.Maybe(claim, 4, "accessModes", func() any {
			return d.One([]any{"ReadWriteOnce"}, []any{"Sometimes"}, []any{}, []any{"ReadWriteOncePod", "ReadWriteOnce"})
		})
		d.Maybe(claim, 6, "volumeMode", func() any { return d.One("Block", "Filesystem", "Tape") })
		d.Maybe(claim, 6, "storageClassName", func() any { return d.One("standard", "", "Not A Class") })
		d.Maybe(claim, 8, "dataSource", func() any { return map[string]any{"kind": "PersistentVolumeClaim", "name": "x"} })
		d.Maybe(claim, 8, "selector", func() any {
			return map[string]any{"matchExpressions": []any{map[string]any{"key": "a", "operator": "Perhaps"}}}
		})
		template := map[string]any{"spec": claim}
		d.Maybe(template, 4, "metadata", func() any { return map[string]any{"labels": d.labels()} })
		return template
	})
	return jetstream
}

func (d specGenerator) exporter() any {
	exporter := map[string]any{}
	d.Maybe(exporter, 3, "enabled", func() any { return d.One(true, false) })
	d.Maybe(exporter, 3, "image", func() any {
		return map[string]any{
			d.One("repository", "tag", "digest").(string): d.One("x", "X Y", "1.0", "sha256:"+strings.Repeat("ff", 32)),
		}
	})
	d.Maybe(exporter, 3, "resources", d.Resources)

	d.Maybe(exporter, 3, "from", func() any {
		return []any{
			d.One(map[string]any{}, map[string]any{"podSelector": map[string]any{}},
				map[string]any{"ipBlock": map[string]any{"cidr": "10.0.0.0/8", "except": []any{"11.0.0.0/8"}}},
				map[string]any{"ipBlock": map[string]any{"cidr": "everywhere"}},
				map[string]any{"podSelector": map[string]any{"matchLabels": d.labels()}},
				map[string]any{
					"namespaceSelector": map[string]any{"matchExpressions": []any{map[string]any{"key": "a", "operator": "In"}}},
				}),
		}
	})
	return exporter
}

func (d specGenerator) podTemplate() any {
	template := map[string]any{}
	d.Maybe(template, 8, "metadata", func() any {
		return map[string]any{d.One("labels", "annotations").(string): d.labels()}
	})

	d.Maybe(template, 1, "spec", func() any {
		if d.IntN(6) == 0 {
			return d.json(4)
		}
		spec := map[string]any{}
		for range 1 + d.IntN(2) {
			field := d.One(podFields...).(podField)
			spec[field.name] = field.value
		}
		return spec
	})
	return template
}

// json returns a random object that mixes Pod field names with other strings.
func (d specGenerator) json(depth int) any {
	words := []any{
		"containers", "name", "nats", "image", "$patch", "delete", "replace", "$setElementOrder/containers",
		"volumes", "env", "affinity", "", "\u0000", "ß", "metadata",
	}
	object := map[string]any{}

	for range d.IntN(4) {
		var value any
		switch d.IntN(6) {
		case 0:
			value = d.One(words...)
		case 1:
			value = d.One(int64(-1), int64(0), int64(1<<40), 0.5, true, nil)
		case 2:
			if depth > 0 {
				value = []any{d.json(depth - 1), d.One(words...)}
			}
		default:
			if depth > 0 {
				value = d.json(depth - 1)
			}
		}

		object[d.One(words...).(string)] = value
	}
	return object
}

type podField struct {
	name  string
	value any
}

func inNATS(field string, value any) podField {
	return podField{"containers", []any{map[string]any{"name": "nats", field: value}}}
}

// podFields are parts of Pod specs: good, refused by the renderer, and refused by the API server alone.
var podFields = []any{
	podField{"terminationGracePeriodSeconds", int64(400)}, podField{"terminationGracePeriodSeconds", int64(1)},
	podField{"terminationGracePeriodSeconds", "long"}, podField{"priorityClassName", "high"},
	podField{"nodeSelector", map[string]any{"disk": "fast"}},
	podField{"nodeSelector", map[string]any{"disk": int64(1)}},
	podField{"tolerations", []any{map[string]any{"operator": "Exists"}}},
	podField{"tolerations", []any{map[string]any{"key": "a", "operator": "Perhaps"}}}, podField{"hostNetwork", true},
	podField{"dnsPolicy", "Default"},
	podField{"restartPolicy", "Never"}, podField{"hostname", "h"}, podField{"unknown", int64(1)},
	podField{"containers", nil}, podField{"containers", []any{}},
	podField{"containers", []any{map[string]any{"$patch": "replace"}}},
	podField{"containers", []any{map[string]any{"name": "nats", "$patch": "delete"}}},
	podField{"containers", []any{map[string]any{"name": "beside", "image": "x"}}},
	podField{"containers", []any{map[string]any{"name": "Not A Name", "image": "x"}}},
	podField{"containers", []any{map[string]any{"name": "beside"}}}, podField{"containers", []any{int64(7)}},
	podField{"initContainers", []any{map[string]any{"name": "first", "image": "x", "restartPolicy": "Always"}}},
	podField{"volumes", []any{map[string]any{"name": "config", "$patch": "delete"}}},
	podField{"volumes", []any{map[string]any{"name": "more", "emptyDir": map[string]any{}}}},
	podField{
		"volumes", []any{
			map[string]any{"name": "more", "emptyDir": map[string]any{}, "hostPath": map[string]any{"path": "/"}},
		},
	},
	podField{"volumes", []any{map[string]any{"name": "pid", "emptyDir": map[string]any{"sizeLimit": "1e1.5"}}}},
	podField{
		"affinity", map[string]any{
			"nodeAffinity": map[string]any{
				"requiredDuringSchedulingIgnoredDuringExecution": map[string]any{"nodeSelectorTerms": []any{}},
			},
		},
	},
	podField{"securityContext", map[string]any{"runAsUser": int64(-5)}}, podField{"securityContext", nil},
	podField{"topologySpreadConstraints", []any{map[string]any{"maxSkew": int64(0)}}},
	inNATS("env", []any{map[string]any{"name": "A", "value": "b"}}),
	inNATS("env", []any{map[string]any{"name": "=", "value": "b"}}),
	inNATS("env", []any{map[string]any{"name": "GOMEMLIMIT", "value": "1"}}), inNATS("image", "other"),
	inNATS("command", []any{"sh"}), inNATS("lifecycle", nil),
	inNATS("ports", []any{map[string]any{"containerPort": int64(4222), "name": "other"}}),
	inNATS("ports", []any{map[string]any{"containerPort": int64(99999)}}),
	inNATS("volumeMounts", []any{map[string]any{"name": "nowhere", "mountPath": "/x"}}),
	inNATS("readinessProbe", map[string]any{"periodSeconds": int64(-1)}),
	inNATS("resources", map[string]any{"limits": map[string]any{"memory": "1Gi"}}),
	inNATS("securityContext", map[string]any{"privileged": true}),
	inNATS("livenessProbe", map[string]any{"tcpSocket": map[string]any{"port": "monitor"}}),
}
