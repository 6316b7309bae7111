//go:build linux && e2e

package large_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/procfs"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/support/falsealarm"
)

const (
	scrapeInterval = 20 * time.Second
	// scrapeTimeout is Prometheus's default.
	scrapeTimeout = 10 * time.Second
	// sampleInterval is the period of the checks for memory and alarms.
	sampleInterval = 5 * time.Second
	mebibyte       = 1 << 20
)

// A watcher has what was seen throughout a run.
type watcher struct {
	*fixture

	judge  falsealarm.Judge
	alarms int
	// killed has the IDs of the containers that ran out of memory, and peaks the highest RSS by container name.
	killed map[string]bool
	peaks  map[string]uint64

	slowestScrape time.Duration
	largestScrape int64
	failedScrapes int
}

// watch scrapes the servers and looks for harm, until the returned function reports the results.
func (f *fixture) watch() (finish func()) {
	w := &watcher{
		fixture: f,
		judge:   falsealarm.Judge{Client: f.env.Client, Cluster: f.cluster},
		killed:  map[string]bool{},
		peaks:   map[string]uint64{},
	}
	stops := []func(){
		f.every(scrapeInterval, w.scrapeServers),
		f.every(sampleInterval, w.sampleMemory),
		f.every(sampleInterval, w.countAlarms),
	}
	stopOutages := f.timeWhile(f.lacksEndpoint)

	return func() {
		for _, stop := range stops {
			stop()
		}

		outages := stopOutages()
		f.report(outages.Seconds(), "no-endpoint-s")
		f.report(float64(len(w.killed)), "oom-kills")
		f.report(float64(w.alarms), "false-alarms")
		f.report(w.slowestScrape.Seconds()/scrapeTimeout.Seconds(), "scrape/timeout")
		f.report(float64(w.largestScrape)/mebibyte, "scrape-MiB")
		f.report(float64(w.failedScrapes), "failed-scrapes")
		for _, name := range slices.Sorted(maps.Keys(w.peaks)) {
			f.report(float64(w.peaks[name])/mebibyte, name+"-MiB")
		}
	}
}

// timeWhile adds up the time in which the condition holds, until the returned function is called.
func (f *fixture) timeWhile(holds func() bool) (stop func() time.Duration) {
	var total time.Duration
	last := time.Now()
	stopSampling := f.every(time.Second/2, func() {
		if holds() && f.ctx.Err() == nil { // an interrupted sample is empty
			total += time.Since(last)
		}
		last = time.Now()
	})

	return func() time.Duration {
		stopSampling()
		return total
	}
}

// list fails the benchmark if a sample cannot be taken, because a gap could hide a fault.
func (f *fixture) list(into client.ObjectList, options ...client.ListOption) {
	if err := f.env.Client.List(f.ctx, into, options...); err != nil && f.ctx.Err() == nil {
		f.Error(err)
	}
}

func (f *fixture) lacksEndpoint() bool {
	var found discoveryv1.EndpointSliceList
	f.list(&found, client.InNamespace(namespace), client.MatchingLabels{discoveryv1.LabelServiceName: f.cluster.GetName()})

	isReady := func(e discoveryv1.Endpoint) bool { return ptr.Deref(e.Conditions.Ready, true) }
	return !slices.ContainsFunc(found.Items, func(s discoveryv1.EndpointSlice) bool {
		return slices.ContainsFunc(s.Endpoints, isReady)
	})
}

func (f *fixture) readyServers() []corev1.Pod {
	var found corev1.PodList
	f.list(&found, client.InNamespace(namespace), client.MatchingLabels{f.label: f.cluster.GetName()})
	return lists.Filter(found.Items, func(pod corev1.Pod) bool {
		return framework.PodReady(&pod) && podspec.Container(pod.Spec.Containers, f.container).Name != ""
	})
}

// countAlarms reads only the status. The plugin's checks would query the servers, and add to their CPU time.
func (w *watcher) countAlarms() {
	alarms, err := w.judge.Check(w.ctx, true /* isOperating */)
	if err != nil && w.ctx.Err() == nil {
		w.Error(err)
	}
	for _, alarm := range alarms {
		w.Log(alarm)
	}
	w.alarms += len(alarms)
}

func (w *watcher) scrapeServers() {
	for _, pod := range w.readyServers() {
		begun := time.Now()
		size, err := w.scrape(pod)
		took := time.Since(begun)

		isSame := func(now corev1.Pod) bool { return now.UID == pod.UID }
		if err != nil && !slices.ContainsFunc(w.readyServers(), isSame) {
			continue // it has stopped meanwhile
		}
		if err != nil {
			w.Logf("scraping %s: %v", pod.Name, err)
			w.failedScrapes++
		}
		w.slowestScrape = max(w.slowestScrape, took)
		w.largestScrape = max(w.largestScrape, size)
	}
}

func (w *watcher) scrape(pod corev1.Pod) (size int64, err error) {
	ctx, cancel := context.WithTimeout(w.ctx, scrapeTimeout)
	defer cancel()
	url := "http://" + net.JoinHostPort(pod.Status.PodIP, w.metricsPort) + "/metrics"
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, err
	}

	body, err := w.send(request)
	if err == nil && !bytes.Contains(body, []byte(w.series)) {
		err = fmt.Errorf("it has no series %s", w.series)
	}
	return int64(len(body)), err
}

// send returns the body of a successful response.
func (f *fixture) send(request *http.Request) ([]byte, error) {
	response, err := f.web.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s returned %s", request.URL, response.Status)
	}
	return io.ReadAll(response.Body)
}

// sampleMemory covers the servers, their sidecars, the operators and the Jobs.
func (w *watcher) sampleMemory() {
	var found corev1.PodList
	w.list(&found)
	running := readProcesses()

	for _, pod := range found.Items {
		for _, container := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
			for _, state := range []corev1.ContainerState{container.State, container.LastTerminationState} {
				if exit := state.Terminated; exit != nil && exit.Reason == "OOMKilled" {
					w.killed[exit.ContainerID] = true
				}
			}
			if peak := running[container.ContainerID].peakBytes; peak > w.peaks[container.Name] {
				w.peaks[container.Name] = peak
			}
		}
	}
}

// usage is the sum over the processes of a container.
type usage struct {
	cpu       time.Duration
	peakBytes uint64
}

// readProcesses returns the usage by container ID, which ends the cgroup path of a process on the host.
func readProcesses() map[string]usage {
	found := map[string]usage{}
	processes, _ := procfs.AllProcs()
	for _, process := range processes {
		groups, _ := process.Cgroups() // a process that has exited has no usage
		group, isInPod := lists.Lookup(groups, func(g procfs.Cgroup) bool { return strings.Contains(g.Path, "/kubepods/") })
		if !isInPod {
			continue
		}

		stat, _ := process.Stat()
		status, _ := process.NewStatus()
		id := "containerd://" + path.Base(group.Path)
		found[id] = usage{
			cpu:       found[id].cpu + time.Duration(stat.CPUTime()*float64(time.Second)),
			peakBytes: found[id].peakBytes + status.VmHWM,
		}
	}
	return found
}

// serverCPUOver waits for the window, and returns the CPU time that the servers used in it.
func (f *fixture) serverCPUOver(window time.Duration) (used time.Duration) {
	servers := f.readyServers()
	before := readProcesses()
	select {
	case <-f.ctx.Done():
	case <-time.After(window):
	}

	after := readProcesses()
	for _, pod := range servers {
		id := pods.Container(&pod, f.container).ContainerID
		used += after[id].cpu - before[id].cpu
	}
	return used
}
