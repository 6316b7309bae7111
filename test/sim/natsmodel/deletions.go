package natsmodel

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/sim/apimodel"
	"github.com/holdfast-dev/holdfast/test/sim/fault"
)

func hasFinalizer(cluster *v1beta1.NatsCluster) bool {
	return slices.Contains(cluster.Finalizers, v1beta1.FinalizerJetStreamData)
}

// made checks that a JetStream server is created only after the finalizer was added.
func (c *Checker) made(call *fault.Call) {
	if cluster := c.model.Cluster(); cluster.Spec.JetStream != nil && !c.model.Gone() && !hasFinalizer(cluster) {
		c.report("%s creates a server before the NatsCluster has its finalizer", call)
	}
}

// present reports whether the server has a StatefulSet or a Pod.
func (w *Model) present(server string) bool {
	_, set := peek(w, server, &appsv1.StatefulSet{})
	_, object := peek(w, server+"-0", &corev1.Pod{})
	return set || object
}

// released checks that the finalizer is removed only if no stream can remain, unless the user forced it. Streams
// created after the observation began are exempt.
func (c *Checker) released(write apimodel.Write, call *fault.Call, known issued) {
	c.Released = true
	before, _ := write.Before.(*v1beta1.NatsCluster)
	if _, ordered := before.Annotations[v1beta1.AnnotationForceDelete]; ordered {
		c.ForceDeleted = true
		return
	}
	if !slices.ContainsFunc(c.model.Planned(), c.model.present) {
		return // no server is left to query
	}
	for _, server := range c.model.Planned() {
		if c.model.everUp[server] && !known.observation.answered[server] {
			c.report("%s removes the finalizer without a response from %s, which may have data", call, server)
		}
	}
	for _, stream := range c.model.streams() {
		if stream.since < known.observation.start {
			c.report("%s removes the finalizer although stream %s exists on %v", call, stream.name, stream.members)
		}
	}
}
