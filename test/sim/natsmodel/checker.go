package natsmodel

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/test/sim/apimodel"
	"github.com/holdfast-dev/holdfast/test/sim/fault"
)

// InstancePrefix starts the name of every controller instance and identifies its writes.
const InstancePrefix = "controller-"

// A Checker verifies each controller write against the model's actual state.
type Checker struct {
	model     *Model
	scheduler *fault.Scheduler
	// broken has the tick at which each server became unhealthy, and stopped the tick at which its Pod was reported as
	// not running.
	broken, stopped map[string]int64
	// down has the servers that a controller took down and that are not yet Ready at their new revision.
	down map[string]bool
	// ran is the version of each server's last process.
	ran map[string]string
	// observations has each instance's latest uncached observation, and forceSteps the force-step request that it
	// consumed in this reconcile.
	observations map[string]*observation
	forceSteps   map[string]*forceStep
	// configs tracks each server's configuration changes. observedIDs has the process IDs that each instance saw in
	// this reconcile. noSystemUserAt is the last tick at which the spec had no system credentials.
	configs        map[string]*configTrack
	observedIDs    map[string]map[string]string
	noSystemUserAt int64
	found          []error
	// Touched counts gated restarts of running servers, and Forced counts those caused by force-step.
	Touched, Forced int
	// Given counts configurations written for reload, and Reloaded counts successful reloads. Fallbacks counts restarts
	// after a failed reload, and Shared counts processes that got reload requests from two instances.
	Given, Reloaded, Fallbacks, Shared int
	// Released is true once the finalizer was removed, and ForceDeleted if the user had forced that.
	Released, ForceDeleted bool
	// Last is true once a rollout has reached its last server.
	Last bool
}

// observation is an uninterrupted sequence of uncached reads from the API server and the NATS servers.
type observation struct {
	start    int64
	open     bool
	answered map[string]bool
	// present has the servers that existed at the start, and stopped those reported as not running.
	present, stopped map[string]bool
}

// forceStep is a force-step annotation that an instance has removed from the NatsCluster.
type forceStep struct {
	server string
	done   bool
}

// issued is what an instance knew when it sent a write.
type issued struct {
	observation observation
	forceStep   *forceStep
}

// NewChecker returns a Checker that is hooked into the model's API server and the scheduler.
func NewChecker(w *Model, s *fault.Scheduler) *Checker {
	c := &Checker{
		model: w, scheduler: s, broken: map[string]int64{}, stopped: map[string]int64{}, down: map[string]bool{},
		observations: map[string]*observation{}, forceSteps: map[string]*forceStep{},
		configs: map[string]*configTrack{}, observedIDs: map[string]map[string]string{}, ran: map[string]string{},
	}
	s.Issued = c.issued
	s.Done = c.done
	w.API.OnWrite(c.wrote)
	return c
}

// Err returns all invariant violations found so far.
func (c *Checker) Err() error { return errors.Join(append(c.found, c.scheduler.Err())...) }

func (c *Checker) report(format string, args ...any) {
	c.found = append(c.found, fmt.Errorf("at %d: "+format, append([]any{c.model.Tick}, args...)...))
}

// issued captures the instance's knowledge at the moment it sends a call.
func (c *Checker) issued(call *fault.Call) any {
	switch {
	case call.Class == fault.Idle: // the reconcile has ended
		delete(c.forceSteps, call.Instance)
		delete(c.observedIDs, call.Instance)
		delete(c.observations, call.Instance)
	case call.Verb == Reloading && c.observedIDs[call.Instance][call.Name] != call.Kind:
		c.report("%s reloads a process that it did not observe in this reconcile", call)
	}

	if call.Class != fault.Write {
		return nil
	}
	out := issued{forceStep: c.forceSteps[call.Instance]}
	if seen := c.observations[call.Instance]; seen != nil {
		out.observation = observation{
			start: seen.start, answered: maps.Clone(seen.answered), present: seen.present, stopped: seen.stopped,
		}
	}
	return out
}

// done adds a completed call to the instance's observation.
func (c *Checker) done(call *fault.Call, _ fault.Fate, err error) {
	c.model.Tick++
	seen := c.observations[call.Instance]
	if call.Class != fault.Live && call.Class != fault.Service || call.Verb == Reloading {
		if seen != nil {
			seen.open = false
		}
		return
	}

	if seen == nil || !seen.open {
		if call.Verb == "get" {
			return // reading a single object does not start an observation
		}
		seen = &observation{
			start: c.model.Tick, open: true, answered: map[string]bool{}, present: map[string]bool{}, stopped: map[string]bool{},
		}
		for _, server := range c.model.Planned() {
			seen.present[server] = c.model.present(server)
			seen.stopped[server] = c.model.reportedStopped(server)
		}
		c.observations[call.Instance] = seen
	}

	if call.Class == fault.Service {
		seen.answered[call.Name] = err == nil
	}
	if call.Verb == "varz" && err == nil {
		c.recordProcess(call.Instance, call.Name)
	}
}

// recordProcess records the process ID that an instance has just observed.
func (c *Checker) recordProcess(instance, server string) {
	p := c.model.running(server)
	if p == nil {
		return // the response came from a cache, not from the server
	}
	if c.observedIDs[instance] == nil {
		c.observedIDs[instance] = map[string]string{}
	}
	c.observedIDs[instance][server] = p.process.id
}

// Observe records the model's current state. Call it after every step of the model or of a controller.
func (c *Checker) Observe() {
	for _, server := range c.model.Planned() {
		note(c.broken, server, !c.model.Healthy(server), c.model.Tick)
		stopped := c.model.reportedStopped(server)
		note(c.stopped, server, stopped, c.model.Tick)
	}
	for server := range c.down {
		if c.model.back(server) {
			delete(c.down, server)
		}
	}
	c.observeConfigs()
	c.observeVersions()
}

func note(since map[string]int64, server string, holds bool, tick int64) {
	if _, before := since[server]; holds && !before {
		since[server] = tick
	} else if !holds {
		delete(since, server)
	}
}

// Healthy reports whether the server is running and all its replicas are current.
func (w *Model) Healthy(server string) bool {
	p := w.running(server)
	object, exists := peek(w, server+"-0", &corev1.Pod{})
	if p == nil || !exists || object.DeletionTimestamp != nil || p.process.lameDuck || !w.alive(server) {
		return false
	}
	if w.Cluster().Spec.JetStream == nil || p.process.routes == 0 {
		return true
	}
	meta := w.meta()
	return meta != nil && slices.Contains(meta.members, server) && w.currentEverywhere(server)
}

// reportedStopped reports whether the server's Pod is missing or its status shows no running nats-server.
func (w *Model) reportedStopped(server string) bool {
	object, exists := peek(w, server+"-0", &corev1.Pod{})
	if !exists {
		return true
	}
	return observe.Server{Pod: object}.Stopped()
}

// back reports whether a server is Ready at its StatefulSet's revision, or has been removed completely.
func (w *Model) back(server string) bool {
	p := w.running(server)
	set, exists := peek(w, server, &appsv1.StatefulSet{})
	if !exists || !slices.Contains(w.Planned(), server) {
		return p == nil
	}
	object, has := peek(w, server+"-0", &corev1.Pod{})
	return has && p != nil && p.ready() && markOf(set) != string(object.UID) &&
		(p.process.revision == revisionOf(set) || w.runsItsConfig(server))
}

// runsItsConfig reports whether the server has loaded the configuration in its ConfigMap.
func (w *Model) runsItsConfig(server string) bool {
	p := w.running(server)
	config, exists := peek(w, server+"-config", &corev1.ConfigMap{})
	return p != nil && exists && runs(p.process.config, config.Data[render.ConfigKey])
}

// annotatesPVC reports whether the write changes only the annotations of a PVC, which has no owner.
func annotatesPVC(write apimodel.Write) bool {
	before, _ := write.Before.(*corev1.PersistentVolumeClaim)
	after, _ := write.After.(*corev1.PersistentVolumeClaim)
	return after != nil && after.DeletionTimestamp == nil && len(after.OwnerReferences) == 0 &&
		maps.Equal(before.Labels, after.Labels) && equality.Semantic.DeepEqual(before.Spec, after.Spec)
}

// wrote checks one write against the invariants.
func (c *Checker) wrote(write apimodel.Write) {
	if !strings.HasPrefix(write.By, InstancePrefix) {
		if at := c.configs[write.Key.Name]; at != nil && write.By == user && write.Key.Kind.Kind == "StatefulSet" {
			at.edited = true
		}
		return
	}

	call := c.scheduler.Sending()
	known, _ := call.Context.(issued)
	if write.Key.Kind.Kind == v1beta1.KindNatsCluster {
		c.wroteCluster(write, call, known)
		return
	}
	if pod, is := write.Before.(*corev1.Pod); is {
		c.deletedPod(pod, call, known)
		return
	}
	if write.Before != nil && !controlled(write.Before) && !annotatesPVC(write) {
		c.report("%s writes an object that the NatsCluster does not control: %s", call, write.Key)
	}

	switch write.Key.Kind.Kind {
	case "StatefulSet":
		c.wroteSet(write, call, known)
	case "ConfigMap":
		c.wroteConfig(write, call, known)
	}
}

// controlled reports whether the NatsCluster controls object. The NatsCluster is always created first, so its UID is
// fixed.
func controlled(object metav1.Object) bool {
	owner := metav1.GetControllerOf(object)
	return owner != nil && owner.UID == "uid-1"
}

const maxMessage = 1024

func (c *Checker) wroteCluster(write apimodel.Write, call *fault.Call, known issued) {
	after, _ := write.After.(*v1beta1.NatsCluster)
	if after == nil {
		c.released(write, call, known)
		return
	}
	for _, condition := range after.Status.Conditions {
		if n := utf8.RuneCountInString(condition.Message); n > maxMessage || condition.Reason == "" {
			c.report("condition %s has reason %q and a message of %d runes", condition.Type, condition.Reason, n)
		}
	}
	before, _ := write.Before.(*v1beta1.NatsCluster)
	if before == nil {
		return
	}
	ordered, had := before.Annotations[v1beta1.AnnotationForceStep]
	if _, has := after.Annotations[v1beta1.AnnotationForceStep]; had && !has {
		c.forceSteps[write.By] = &forceStep{server: ordered}
	}
	if r := after.Status.Rollout; r != nil && r.Current != "" && len(r.Pending) == 0 &&
		len(r.Updated) == int(after.Spec.Replicas)-1 {
		c.Last = true
	}
}

// wroteSet checks whether a StatefulSet write takes a server down, and whether that is allowed.
func (c *Checker) wroteSet(write apimodel.Write, call *fault.Call, known issued) {
	server := write.Key.Name
	if write.Before == nil {
		c.made(call)
	}
	marks := write.After != nil && markOf(write.After) != markOf(write.Before)
	if !marks && !c.changes(write) {
		return
	}

	// Use the Pod status that the controller observed. It cannot know of a process that the kubelet has not reported
	// yet.
	switch {
	case known.forceStep != nil && known.forceStep.server == server:
		c.forced(call, known.forceStep, marks)
	case c.model.running(server) == nil || known.observation.stopped[server]:
		c.wroteStopped(server, call, known, write)
	default:
		c.wroteRunning(server, call, known)
	}

	if marks {
		c.markedRestart(server, write, known)
	} else {
		c.wroteTemplate(server, write, call, known)
	}
	c.down[server] = true
}

// forced checks that one force-step request marks at most one Pod.
func (c *Checker) forced(call *fault.Call, request *forceStep, marks bool) {
	if !marks {
		return
	}
	if request.done {
		c.report("%s executes one force-step twice", call)
	}
	request.done = true
	c.Forced++
}

// markOf returns the UID of the Pod that the StatefulSet marks for a restart, or "".
func markOf(set metav1.Object) string {
	if set == nil {
		return ""
	}
	return set.GetAnnotations()[v1beta1.AnnotationRestartPod]
}

// deletedPod checks that the Pod was marked first, and that the gates also applied to a resumed restart.
func (c *Checker) deletedPod(pod *corev1.Pod, call *fault.Call, known issued) {
	server := pod.Labels[v1beta1.LabelServer]
	set, exists := peek(c.model, server, &appsv1.StatefulSet{})
	if exists && metav1.IsControlledBy(pod, set) && markOf(set) != string(pod.UID) {
		c.report("%s takes %s down without marking its Pod", call, server)
	}
	forced := known.forceStep != nil && known.forceStep.server == server
	if !forced && c.model.running(server) != nil && !known.observation.stopped[server] {
		c.Touched++
		c.checkOthersHealthy(server, call, known)
	}
}

// wroteRunning checks that a running server is taken down only if all others are back and were observed as healthy.
func (c *Checker) wroteRunning(server string, call *fault.Call, known issued) {
	for other := range c.down {
		if other != server {
			c.report("%s takes %s down before %s has recovered from its restart", call, server, other)
		}
	}
	c.checkOthersHealthy(server, call, known)
}

func (c *Checker) checkOthersHealthy(server string, call *fault.Call, known issued) {
	for _, other := range c.model.Planned() {
		if _, exists := peek(c.model, other, &appsv1.StatefulSet{}); other == server ||
			!exists && c.model.running(other) == nil {
			continue
		}
		if since, broken := c.broken[other]; broken && since <= known.observation.start {
			c.report("%s takes %s down, but %s has been unhealthy since tick %d, before the observation at %d", call,
				server, other, since, known.observation.start)
		}
		if known.observation.present[other] && !known.observation.answered[other] {
			c.report("%s takes %s down without a response from %s", call, server, other)
		}
	}
}

// changes reports whether the write deletes the StatefulSet or changes the template of the server's next Pod.
func (c *Checker) changes(write apimodel.Write) bool {
	before, _ := write.Before.(*appsv1.StatefulSet)
	after, _ := write.After.(*appsv1.StatefulSet)
	switch {
	case after == nil:
		return true
	case before != nil:
		return c.model.hashOf(before) != c.model.hashOf(after)
	}
	object, exists := peek(c.model, write.Key.Name+"-0", &corev1.Pod{})
	return exists && object.DeletionTimestamp == nil &&
		object.Annotations[v1beta1.AnnotationConfigRevision] != revisionOf(after)
}

// wroteStopped checks a template change for a stopped server that has run before. It must not get a revision on which
// another server is already down.
func (c *Checker) wroteStopped(server string, call *fault.Call, known issued, write apimodel.Write) {
	after, _ := write.After.(*appsv1.StatefulSet)
	up := slices.ContainsFunc(c.model.Cluster().Status.Servers, func(s v1beta1.ServerStatus) bool {
		return s.Name == server && s.Version != ""
	})
	if after == nil || !up || c.down[server] {
		return
	}
	for other := range c.down {
		since, stopped := c.stopped[other]
		set, exists := peek(c.model, other, &appsv1.StatefulSet{})
		if other != server && stopped && since <= known.observation.start && exists && revisionOf(set) == revisionOf(after) {
			c.report("%s gives the recovering server %s a revision on which %s is already down", call, server, other)
		}
	}
}

// revisionOf returns the configuration revision of a StatefulSet's template.
func revisionOf(set *appsv1.StatefulSet) string {
	return observe.Server{StatefulSet: set}.TemplateRevision()
}
