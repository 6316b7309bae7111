package kubelet

import (
	"fmt"
	"slices"
	"time"
)

// EventKind is the type of an Event.
type EventKind string

const (
	// Started means that a process started.
	Started EventKind = "Started"
	// Ready means that a Pod became ready.
	Ready EventKind = "Ready"
	// NotReady means that a Pod became unready while its process was running.
	NotReady EventKind = "NotReady"
	// Halted means that a process was paused while its Pod stayed ready.
	Halted EventKind = "Halted"
	// Resumed means that a halted process continued.
	Resumed EventKind = "Resumed"
	// Stopping means that termination began, starting with the preStop hook.
	Stopping EventKind = "Stopping"
	// Exited means that a process exited for any reason.
	Exited EventKind = "Exited"
	// Trouble corresponds to a Kubernetes warning event, such as a rejected Pod, a missing volume or a failed hook.
	Trouble EventKind = "Trouble"
)

// Event is one entry of the history.
type Event struct {
	// Time is when it happened, by the clock of the test process.
	Time time.Time
	// Kind is what happened.
	Kind EventKind
	// Pod is the Pod's name, Server its StatefulSet's.
	Pod, Server string
	// PID is the process ID, or 0 if there is no process.
	PID int
	// Version is the image tag.
	Version string
	// Revision identifies the configuration that the server started with: config_revision from the server metadata for
	// NATS, and a SHA-256 prefix of the file for Garage.
	Revision string
	// Detail is a human-readable description.
	Detail string
}

// String formats the event on one line.
func (e Event) String() string {
	return fmt.Sprintf("%s %s %s pid=%d version=%s revision=%s %s",
		e.Time.Format("15:04:05.000"), e.Kind, e.Pod, e.PID, e.Version, e.Revision, e.Detail)
}

// History returns all events so far, in order.
func (k *Kubelet) History() []Event {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Clone(k.history)
}

// logHistory logs the events and each server's latest output.
func (k *Kubelet) logHistory() {
	k.t.Helper()
	for _, event := range k.History() {
		k.t.Log(event)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, w := range k.workers {
		k.t.Logf("%s wrote:\n%s", w.pod.Name, w.log.String())
	}
}

func (k *Kubelet) record(e Event) {
	e.Time = time.Now()
	k.mu.Lock()
	defer k.mu.Unlock()
	k.history = append(k.history, e)
}

// trouble records a warning, unless it repeats the Pod's previous one.
func (k *Kubelet) trouble(pod, server, detail string) {
	k.mu.Lock()
	repeated := k.troubles[pod] == detail
	k.troubles[pod] = detail
	k.mu.Unlock()
	if !repeated {
		k.record(Event{Kind: Trouble, Pod: pod, Server: server, Detail: detail})
	}
}
