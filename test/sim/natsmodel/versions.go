package natsmodel

import (
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
)

// The range of minor versions in the model.
const (
	oldestMinor = 15
	newestMinor = 18
)

// Minors are edits that change the version by one minor release, the most that the API server allows.
var Minors = []Disturbance{
	editSpec("a minor version up", func(spec *v1beta1.NatsClusterSpec, _ int) { move(spec, 1) }),
	editSpec("a minor version down", func(spec *v1beta1.NatsClusterSpec, _ int) { move(spec, -1) }),
}

func move(spec *v1beta1.NatsClusterSpec, by int) {
	if next := minorOf(spec.Version) + by; next >= oldestMinor && next <= newestMinor {
		spec.Version = fmt.Sprintf("2.%d.3", next)
	}
}

func minorOf(of string) int { return int(version.MustParseSemantic(of).Minor()) }

// reachable returns a working version that all servers can move to, based on one that a server has or had.
func (w *Model) reachable() string {
	had := Good
	for _, server := range w.Cluster().Status.Servers {
		if server.Version != "" {
			had = server.Version
		}
	}
	for _, server := range w.Planned() {
		if set, exists := peek(w, server, &appsv1.StatefulSet{}); exists {
			had = versionOf(set.Spec.Template.Spec)
		}
	}
	if minorOf(had) == minorOf(Good) {
		return Good
	}
	return had
}

// observeVersions checks that each process is within one minor version of its predecessor.
func (c *Checker) observeVersions() {
	for _, server := range c.model.Planned() {
		p := c.model.running(server)
		if p == nil {
			continue
		}
		if before := c.ran[server]; before != "" && before != p.process.version &&
			max(minorOf(before)-minorOf(p.process.version), minorOf(p.process.version)-minorOf(before)) > 1 {
			c.report("%s starts with %s on a store that %s has written", server, p.process.version, before)
		}
		c.ran[server] = p.process.version
	}
}
