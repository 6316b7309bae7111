package credentialrestart

import (
	"testing"
	"time"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/scheduling"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

var now = time.Date(2030, time.January, 1, 0, 0, 0, 0, time.UTC)

// A scene has two healthy servers without a system user, whose credentials are current.
type scene struct {
	servers       observe.Servers
	processes     [2]settled.ServerFacts
	paused        bool
	unsettled     bool
	wanted        Credentials
	unschedulable map[string]wait.Wait
}

func newScene() *scene {
	expiry := now.AddDate(1, 0, 0)
	s := &scene{wanted: Credentials{AccountsRevision: "first"}}
	s.wanted.Certificates.RoutesTLS = &render.Certificate{SecretName: "routes", NotAfter: expiry}
	mount := func(volume, secret string) corev1.Volume {
		source := corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: secret}}
		return corev1.Volume{Name: volume, VolumeSource: source}
	}

	for i, name := range []string{"q-0", "q-1"} {
		pod := &corev1.Pod{}
		pod.Spec.Volumes = []corev1.Volume{mount("accounts", "q-accounts"), mount("routes-tls", "routes")}
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{
			Name: observe.Container, Ready: true, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}},
		}}
		s.servers = append(s.servers, observe.Server{
			Name: name, StatefulSet: &appsv1.StatefulSet{}, ConfigMap: &corev1.ConfigMap{}, Pod: pod,
		})
		s.processes[i] = settled.ServerFacts{AccountsRevision: "first", RouteCertNotAfter: expiry}
	}
	return s
}

func (s *scene) changeLogin() { s.wanted.AccountsRevision = "second" }

func (s *scene) stopFirstServer() {
	s.servers[0].StatefulSet.Spec.Replicas = new(int32(0))
	s.servers[0].Pod = nil
	s.unsettled = true
}

func (s *scene) decide() Plan {
	cluster := &v1beta1.NatsCluster{}
	cluster.Spec.JetStream = &v1beta1.JetStream{}
	cluster.Spec.Rollout.Paused = &s.paused

	verdict := settled.Verdict{
		Known:   true,
		Settled: !s.unsettled,
		Servers: map[string]settled.ServerFacts{"q-0": s.processes[0], "q-1": s.processes[1]},
	}
	return decide(
		observe.Snapshot{Cluster: cluster, Servers: fact.Known(s.servers), Settled: verdict},
		s.wanted,
		s.unschedulable,
		now,
	)
}

func TestDecide(t *testing.T) {
	for name, test := range map[string]struct {
		change    func(*scene)
		wantNext  string
		wantGates []string
	}{
		"current credentials": {change: func(*scene) {}},
		"unknown logins":      {change: func(s *scene) { s.wanted.AccountsRevision = "" }},
		"changed login":       {change: (*scene).changeLogin, wantNext: "q-0", wantGates: []string{gateLoaded.Name}},
		"changed login with a system user": {change: func(s *scene) {
			s.changeLogin()
			for _, server := range s.servers {
				server.Pod.Annotations = map[string]string{v1beta1.AnnotationSystemUser: "key"}
			}
		}},
		"changed login beside a stopped server": {
			change: func(s *scene) {
				s.changeLogin()
				s.stopFirstServer()
			},
			wantGates: []string{gateLoaded.Name},
		},
		"changed login during a restart": {
			change: func(s *scene) {
				s.changeLogin()
				s.servers[0].Pod = nil
			},
			wantGates: []string{gateLoaded.Name},
		},
		"changed login and a cordoned Node": {
			change: func(s *scene) {
				s.changeLogin()
				s.unschedulable = map[string]wait.Wait{"q-0": scheduling.GateNode.Closed("the Node is cordoned")}
			},
			wantNext:  "q-1",
			wantGates: []string{gateAllowed.Name, gateLoaded.Name},
		},
		"changed login and a memory stream": {
			change: func(s *scene) {
				s.changeLogin()
				s.processes[0].InMemory = loss.Loss{loss.Whole("memory stream", "A/M")}
			},
			wantNext:  "q-1",
			wantGates: []string{gateAllowed.Name, gateLoaded.Name},
		},
		"changed login and an unusable certificate": {
			change: func(s *scene) {
				s.changeLogin()
				s.processes[0].ClientCertNotAfter = now
				s.processes[1].ClientCertNotAfter = now
			},
			wantGates: []string{gateAllowed.Name},
		},
		"changed login while the rollout is paused": {
			change: func(s *scene) {
				s.changeLogin()
				s.paused = true
			},
			wantGates: []string{gateLoaded.Name},
		},
		"a memory stream during another server's restart": {
			change: func(s *scene) {
				s.changeLogin()
				s.servers[0].Pod = nil
				s.unsettled = true
				s.processes[1].Memory.Used = 1
			},
			wantGates: []string{gateLoaded.Name},
		},
		"renewed certificate that can be reloaded later": {change: func(s *scene) {
			s.servers[1].Pod.Annotations = map[string]string{v1beta1.AnnotationSystemUser: "key"}
			s.processes[1].RouteCertNotAfter = now.Add(lastDay)
		}},
		"certificate that could not be reloaded until its last day": {
			change: func(s *scene) {
				s.servers[1].Pod.Annotations = map[string]string{v1beta1.AnnotationSystemUser: "key"}
				s.processes[1].RouteCertNotAfter = now.Add(time.Hour)
			},
			wantNext:  "q-1",
			wantGates: []string{gateLoaded.Name},
		},
		"renewed certificate": {
			change:    func(s *scene) { s.processes[1].RouteCertNotAfter = now.AddDate(0, 1, 0) },
			wantNext:  "q-1",
			wantGates: []string{gateLoaded.Name},
		},
		"certificate in a Secret that is not mounted": {change: func(s *scene) {
			s.wanted.Certificates.RoutesTLS = &render.Certificate{SecretName: "other", NotAfter: now.AddDate(2, 0, 0)}
		}},
		"renewed certificate beside a stopped server": {
			change: func(s *scene) {
				s.processes[1].RouteCertNotAfter = now.AddDate(0, 1, 0)
				s.stopFirstServer()
			},
			wantGates: []string{gateLoaded.Name},
		},
		"expiring certificate beside a stopped server": {
			change: func(s *scene) {
				s.processes[1].RouteCertNotAfter = now.Add(time.Hour)
				s.stopFirstServer()
			},
			wantGates: []string{gateLoaded.Name},
		},
	} {
		t.Run(name, func(t *testing.T) {
			g := gomega.NewWithT(t)
			s := newScene()
			test.change(s)

			plan := s.decide()
			var gates []string
			for _, w := range plan.Waits {
				gates = append(gates, w.Gate.Name)
			}
			g.Expect(plan.next).To(gomega.Equal(test.wantNext))
			g.Expect(gates).To(gomega.Equal(test.wantGates))
		})
	}
}
