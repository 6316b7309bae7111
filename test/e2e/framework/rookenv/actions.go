//go:build linux

package rookenv

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
	"github.com/holdfast-dev/holdfast/test/cluster"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/realceph"
)

// Run runs kubectl in Ceph's namespace.
func (e *Env) Run(ctx context.Context, args ...string) error {
	_, err := e.Kubectl(ctx, append([]string{"-n", Namespace}, args...)...)
	return err
}

// Exec runs a command in a Pod and returns its standard output.
func (e *Env) Exec(ctx context.Context, pod string, argv ...string) (string, error) {
	return e.Kubectl(ctx, append([]string{"-n", Namespace, "exec", pod, "--"}, argv...)...)
}

// Ceph returns a client that is independent of the controller's Jobs.
func (e *Env) Ceph() ceph.Client {
	return func(ctx context.Context, args ...string) ([]byte, error) {
		out, err := e.Exec(ctx, "client", append([]string{"ceph"}, args...)...)
		return []byte(out), err
	}
}

// Swap puts a blank disk in the bay.
func (e *Env) Swap(bay int, faulty bool) error {
	return e.swap(Node, bay, cluster.DiskOptions{Bytes: diskBytes, Faulty: faulty})
}

func (e *Env) swap(node string, bay int, options cluster.DiskOptions) (err error) {
	if old := e.Disks[bay]; old != nil {
		if err := old.Remove(); err != nil {
			return err
		}
	}
	options.Bay = "bay-" + strconv.Itoa(bay)
	e.Disks[bay], err = e.Cluster.InsertDisk(node, options)
	return err
}

// State is what a replacement must preserve or change about an OSD.
type State struct {
	UUID, Class string
	Weight      float64
	Bay         int
}

// State returns an OSD's current state.
func (e *Env) State(ctx context.Context, id int) (State, error) {
	osdMap, err := e.Ceph().OSDMap(ctx)
	if err != nil {
		return State{}, err
	}
	usage, err := e.Ceph().Usage(ctx, id)
	if err != nil {
		return State{}, err
	}
	metadata, err := e.Ceph().Metadata(ctx, id)
	bay := slices.IndexFunc(e.Disks[:], func(d *cluster.Disk) bool { return d.Path == "/dev/"+metadata.Disk })
	return State{UUID: osdMap.Slots[id].UUID, Class: usage.Class, Weight: usage.Weight, Bay: bay}, err
}

// FailDisk breaks an OSD's disk and waits until Ceph reports the OSD as down. The load must be running.
func (e *Env) FailDisk(ctx context.Context, id, bay int) error {
	if err := e.Disks[bay].Fail(); err != nil {
		return err
	}
	return framework.Until(ctx, 3*time.Minute, "the OSD to crash", func(ctx context.Context) (bool, string) {
		osdMap, err := e.Ceph().OSDMap(ctx)
		return err == nil && !osdMap.Slots[id].Up, fmt.Sprint(osdMap.Slots[id], err)
	})
}

// Deployment returns an OSD's Deployment.
func (e *Env) Deployment(ctx context.Context, id int) (*appsv1.Deployment, error) {
	d := &appsv1.Deployment{}
	return d, e.Client.Get(ctx, key(rookapi.DeploymentName(id)), d)
}

// A Replacement follows the events of one request.
type Replacement struct {
	env  *Env
	id   int
	logf func(string, ...any)
	seen map[types.UID]bool
}

// Replace annotates an OSD's Deployment. logf receives the command and the events.
func (e *Env) Replace(ctx context.Context, id int, logf func(string, ...any)) (*Replacement, error) {
	args := []string{
		"annotate", "deployment", rookapi.DeploymentName(id), rookapi.AnnotationReplace + "=" + rookapi.Confirmation(id),
	}
	logf("kubectl %s", strings.Join(args, " "))
	return e.Watch(id, logf), e.Run(ctx, args...)
}

// Watch follows a replacement that was requested in another way. logf receives the events.
func (e *Env) Watch(id int, logf func(string, ...any)) *Replacement {
	return &Replacement{env: e, id: id, logf: logf, seen: map[types.UID]bool{}}
}

// WaitFor waits for the Deployment's next event with the reason.
func (r *Replacement) WaitFor(ctx context.Context, reason string) error {
	last := "no event"
	return framework.Until(ctx, 10*time.Minute+r.env.slack, reason, func(ctx context.Context) (bool, string) {
		var events corev1.EventList
		about := client.MatchingFields{"involvedObject.name": rookapi.DeploymentName(r.id)}
		if err := r.env.Client.List(ctx, &events, client.InNamespace(Namespace), about); err != nil {
			return false, err.Error()
		}

		for _, event := range events.Items { // sorted by name, which ends with the time
			if r.seen[event.UID] || !strings.HasPrefix(event.Reason, "OSDReplace") {
				continue
			}
			r.seen[event.UID] = true
			last = event.Message
			r.logf("%s  %s", event.Reason, event.Message)
			if event.Reason == reason {
				return true, ""
			}
		}
		return false, last
	})
}

// StartLoad writes objects until finish is called. finish verifies every object and returns their number.
func (e *Env) StartLoad(ctx context.Context) (finish func() (int, error)) {
	var out string
	done := make(chan error, 1)
	go func() {
		var err error
		out, err = e.Exec(ctx, "client", realceph.Load, "0.25")
		done <- err
	}()

	return func() (int, error) {
		if _, err := e.Exec(ctx, "client", "touch", "/tmp/stop"); err != nil {
			return 0, err
		}
		if err := <-done; err != nil {
			return 0, err
		}
		return strconv.Atoi(strings.TrimSpace(out))
	}
}

// Diagnostics returns the Pods, events and recent logs. It also works after ctx has ended.
func (e *Env) Diagnostics(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
	defer cancel()
	const allLogs = "logs --selector=!none --all-containers --prefix --ignore-errors --tail=25 -n "
	var text strings.Builder
	for _, args := range []string{"get pods,events -n " + Namespace, allLogs + Namespace, allLogs + framework.Namespace} {
		out, err := e.Kubectl(ctx, strings.Fields(args)...)
		fmt.Fprintf(&text, "kubectl %s\n%s%v\n", args, out, err)
	}
	return text.String()
}
