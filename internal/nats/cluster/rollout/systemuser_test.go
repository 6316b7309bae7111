package rollout

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

func TestSystemUserGates(t *testing.T) {
	const optOut = "set spec.systemUser.enabled to false"
	for name, tc := range map[string]struct {
		has, wants, lockout string
		inMemory            bool
		ending              string
	}{
		"added":                    {wants: "A"},
		"added, locks out":         {wants: "A", lockout: "a client", ending: "a client"},
		"added, memory stream":     {wants: "A", inMemory: true, ending: optOut},
		"balancer's key, memory":   {has: "A B", wants: "A C", inMemory: true, ending: "in memory"},
		"unchanged, memory stream": {has: "A B", wants: "A B", inMemory: true},
	} {
		plan := Decide(newInput(func(in *Input) {
			in.SystemUser, in.Lockout = tc.wants, tc.lockout
			servers, _ := in.Servers.Get()
			servers.Get("demo-2").Pod.Annotations = map[string]string{v1beta1.AnnotationSystemUser: tc.has}
			if facts := in.Settled.Servers["demo-2"]; tc.inMemory {
				facts.InMemory = loss.Loss{{Name: "S"}}
				in.Settled.Servers["demo-2"] = facts
			}
		}), now)
		if (plan.Step == nil) != (tc.ending != "") || plan.Step == nil && !strings.HasSuffix(plan.Gates[0].Why, tc.ending) {
			t.Errorf("%s: got step %v and gates %v", name, plan.Step, plan.Gates)
		}
	}
}

func TestRestartForACertificateCopyKeepsMemoryStreams(t *testing.T) {
	for name, tc := range map[string]struct {
		volume, secret, systemUser string
		inMemory, waits            bool
	}{
		"routes":               {"routes-tls", "source", "", true, true},
		"gateway":              {"gateway-tls", "source", "", true, true},
		"with the system user": {"routes-tls", "source", "A", true, true},
		"no memory stream":     {"routes-tls", "source", "", false, false},
		"already mounted":      {"routes-tls", "copy", "", true, false},
	} {
		plan := Decide(newInput(func(in *Input) {
			certificate := &render.Certificate{SecretName: "copy", Source: "source"}
			in.SystemUser, in.RoutesTLS, in.GatewayTLS = tc.systemUser, certificate, certificate
			servers, _ := in.Servers.Get()
			servers.Get("demo-2").Pod.Spec.Volumes = []corev1.Volume{{
				Name: tc.volume, VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: tc.secret}},
			}}
			if facts := in.Settled.Servers["demo-2"]; tc.inMemory {
				facts.InMemory = loss.Loss{{Name: "S"}}
				in.Settled.Servers["demo-2"] = facts
			}
		}), now)
		if (plan.Step == nil) != tc.waits || tc.waits && strings.Contains(plan.Gates[0].Why, "systemUser") {
			t.Errorf("%s: got step %v and gates %v", name, plan.Step, plan.Gates)
		}
	}
}
