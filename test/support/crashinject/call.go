package crashinject

import (
	"fmt"
	"net/http"
	"path"
	"strings"
)

// A Call is an outgoing request of the controller: an API server write, an uncached read, or a request to a managed
// server. Repetitions within one step count as the same Call.
type Call struct {
	// Step names the change under test and the part of it that the controller last journalled.
	Step string
	Verb string
	// Object is the resource and name, or the server endpoint.
	Object string
}

// String describes the call for test output.
func (c Call) String() string { return fmt.Sprintf("%s %s, step: %s", c.Verb, c.Object, c.Step) }

// Effect reports whether the call can change state.
func (c Call) Effect() bool { return c.Verb != http.MethodGet && c.Verb != Try }

// An Ending is the kind of fault injected at a call.
type Ending string

const (
	// Before crashes the controller before it sends the request.
	Before Ending = "before"
	// After crashes the controller after the request takes effect, but before it sees the response.
	After Ending = "after"
	// Sending crashes the controller with the request in flight. The request arrives later.
	Sending Ending = "at"
	// Lost drops the response after the request takes effect. The controller keeps running.
	Lost Ending = "lost"
)

// A Crash is one fault at one call.
type Crash struct {
	Call
	Ending
}

// String describes the crash for test output.
func (c Crash) String() string { return fmt.Sprintf("%-6s %s", c.Ending, c.Call) }

// Try is the verb of a dry-run write.
const Try = "TRY"

// Events is the Object of every call that writes an event.
const Events = "events"

// isSetupRequest reports whether request belongs to an informer, to discovery or to an access review.
func isSetupRequest(request *http.Request) bool {
	query := request.URL.Query()
	if strings.HasSuffix(request.URL.Path, "/selfsubjectaccessreviews") {
		return true
	}
	return request.Method == http.MethodGet &&
		(query.Get("watch") != "" || query.Get("resourceVersion") != "" ||
			!strings.Contains(request.URL.Path, "/namespaces/"))
}

// objectOf returns the resource and name of a request. Event names are omitted because they are generated.
func objectOf(request *http.Request) string {
	parts := strings.Split(strings.Trim(request.URL.Path, "/"), "/")
	for i, part := range parts {
		if part == "namespaces" && i+2 < len(parts) {
			if parts[i+2] == Events {
				return Events
			}
			return path.Join(parts[i+2:]...)
		}
	}
	return request.URL.Path
}
