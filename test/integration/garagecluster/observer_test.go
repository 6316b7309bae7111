//go:build integration

package garagecluster

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
)

// A snapshot is the state of the cluster at one moment, observed independently of the controller.
type snapshot struct {
	at time.Time
	// sets is the number of StatefulSets.
	sets int
	// serving lists the Pods in the S3 Service, and answering those whose Admin API responds.
	serving, answering []string
	// problems has one entry per unhealthy member.
	problems []string
}

// healthy reports whether every member is fully connected, has a settled layout, and reports a healthy cluster.
func (g snapshot) healthy() bool { return len(g.problems) == 0 }

const pollInterval = 100 * time.Millisecond

// An observer takes snapshots in the background.
type observer struct {
	mu   sync.Mutex
	seen []snapshot
	end  func()
}

// observe polls the given Pods until the observer's end is called.
func (l *fixture) observe(query memberQuery, names ...string) *observer {
	ctx, cancel := context.WithCancel(l.Context())
	o := &observer{}
	var looking sync.WaitGroup
	looking.Go(func() {
		tick := time.NewTicker(pollInterval)
		defer tick.Stop()
		for ctx.Err() == nil {
			now := l.snapshot(ctx, query, names)
			o.mu.Lock()
			o.seen = append(o.seen, now)
			o.mu.Unlock()
			select {
			case <-ctx.Done():
			case <-tick.C:
			}
		}
	})

	o.end = func() {
		cancel()
		looking.Wait()
	}
	return o
}

// waitHealthy waits until all Pods are healthy and in the S3 Service, stops the observer, and returns its snapshots.
func (l *fixture) waitHealthy(o *observer) []snapshot {
	l.Helper()
	defer o.end()

	var seen []snapshot
	l.Eventually(func() bool {
		o.mu.Lock()
		defer o.mu.Unlock()
		seen = o.seen
		last := len(seen) - 1
		return last >= 0 && seen[last].healthy() && len(seen[last].serving) == len(seen[last].answering)
	}).Should(gomega.BeTrue())
	return seen
}

// snapshot observes once. Anything unreadable counts as absent.
func (l *fixture) snapshot(ctx context.Context, query memberQuery, names []string) snapshot {
	var (
		there   corev1.PodList
		sets    appsv1.StatefulSetList
		asking  sync.WaitGroup
		members = make([]member, len(names))
	)

	for i, name := range names {
		asking.Go(func() { members[i] = query(ctx, l.kubelet.Addr(name), len(names)) })
	}
	asking.Wait()
	now := snapshot{at: time.Now()}
	_ = l.Client.List(ctx, &sets, client.InNamespace(l.Namespace))
	_ = l.Client.List(ctx, &there, client.InNamespace(l.Namespace), client.MatchingLabels{v1beta2.LabelS3Member: "true"})
	now.sets = len(sets.Items)
	for i := range there.Items {
		if pods.Ready(&there.Items[i]) {
			now.serving = append(now.serving, there.Items[i].Name)
		}
	}

	for i, reported := range members {
		if reported.answers {
			now.answering = append(now.answering, names[i])
		}
		if reported.problem != "" {
			now.problems = append(now.problems, names[i]+" "+reported.problem)
		}
	}
	return now
}

// member is one member's part of a snapshot.
type member struct {
	answers bool
	// problem is empty if the member is healthy.
	problem string
}

type memberQuery func(ctx context.Context, address string, nodes int) member

// queryHealth needs no token. Garage hashes that on every call, so polling with it would occupy both cores.
func queryHealth(ctx context.Context, address string, _ int) member {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+":3903/health", http.NoBody)
	if err != nil || address == "" {
		return member{problem: "has no address yet"}
	}
	response, err := (&http.Client{Timeout: 5 * time.Second}).Do(request)
	if err != nil {
		return member{problem: "does not answer: " + err.Error()}
	}
	defer response.Body.Close()
	if text, _ := io.ReadAll(response.Body); !strings.Contains(string(text), "fully operational") {
		return member{answers: true, problem: "reports " + string(text)}
	}
	return member{answers: true}
}

func queryMember(ctx context.Context, address string, nodes int) member {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	api, err := adminapi.New("http://"+address+":3903", realgarage.Token, nil)
	if err != nil {
		return member{problem: "has no address yet"}
	}
	if _, err := api.GetNodeInfo(ctx); err != nil {
		return member{problem: "does not answer: " + err.Error()}
	}
	status, err := api.GetClusterStatus(ctx)
	up := slices.DeleteFunc(status.Nodes, func(n adminapi.NodeStatus) bool { return !n.Up })
	if err != nil || len(up) != nodes {
		return member{answers: true, problem: fmt.Sprintf("sees %d of %d, %v", len(up), nodes, err)}
	}
	health, err := api.GetClusterHealth(ctx)
	if err != nil || health.Status != adminapi.Healthy || health.StorageNodesUp != uint64(nodes) ||
		health.PartitionsAllOK != health.Partitions {
		return member{answers: true, problem: fmt.Sprintf("reports %+v, %v", health, err)}
	}
	history, err := api.GetClusterLayoutHistory(ctx)
	if err != nil || history.CurrentVersion == 0 || !history.Settled() {
		return member{answers: true, problem: fmt.Sprintf("has an unsettled layout: %+v, %v", history, err)}
	}
	return member{answers: true}
}

// first returns the time of the first matching snapshot after the given time, or zero.
func first(seen []snapshot, after time.Time, matches func(snapshot) bool) time.Time {
	for _, now := range seen {
		if now.at.After(after) && matches(now) {
			return now.at
		}
	}
	return time.Time{}
}

// since returns the start of the final unbroken run of matching snapshots between begin and end. It returns zero if the
// last one does not match.
func since(seen []snapshot, begin, end time.Time, matches func(snapshot) bool) (began time.Time) {
	for _, now := range seen {
		switch {
		case now.at.Before(begin) || now.at.After(end):
		case !matches(now):
			began = time.Time{}
		case began.IsZero():
			began = now.at
		}
	}
	return began
}

// calls records the times of the controller's Admin API calls.
type calls struct {
	mu sync.Mutex
	at map[string][]time.Time
}

// RoundTrip implements http.RoundTripper.
func (c *calls) RoundTrip(request *http.Request) (*http.Response, error) {
	c.mu.Lock()
	if c.at == nil {
		c.at = map[string][]time.Time{}
	}
	endpoint := path.Base(request.URL.Path)
	c.at[endpoint] = append(c.at[endpoint], time.Now())
	c.mu.Unlock()
	return http.DefaultTransport.RoundTrip(request)
}

// last returns the time of the last call to the endpoint before the given time, or zero.
func (c *calls) last(endpoint string, before time.Time) (found time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, at := range c.at[endpoint] {
		if at.Before(before) {
			found = at
		}
	}
	return found
}
