package helmchart

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/tools/remotecommand"

	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/latency"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

const (
	execTimeout = 30 * time.Second
	// maxCauseLength limits how much of Garage's error output an error quotes.
	maxCauseLength = 300
)

// A CLI runs Garage's command line in a Pod and returns its output. stdin may be empty.
type CLI func(ctx context.Context, pod *corev1.Pod, stdin string, args ...string) ([]byte, error)

// Exec returns a CLI that uses the exec subresource.
func Exec(s *kube.Session) CLI {
	return func(ctx context.Context, pod *corev1.Pod, stdin string, args ...string) ([]byte, error) {
		options := &corev1.PodExecOptions{
			Container: render.ContainerGarage,
			Command:   append([]string{"/garage"}, args...),
			Stdin:     stdin != "",
			Stdout:    true,
			Stderr:    true,
		}

		url := s.Clientset.CoreV1().RESTClient().Post().Namespace(pod.Namespace).Resource("pods").Name(pod.Name).
			SubResource("exec").VersionedParams(options, scheme.ParameterCodec).URL()
		executor, err := remotecommand.NewSPDYExecutor(s.Config, http.MethodPost, url)
		if err != nil {
			return nil, err
		}

		ctx, cancel := latency.WithTimeout(ctx, execTimeout)
		defer cancel()
		var stdout, stderr bytes.Buffer
		streams := remotecommand.StreamOptions{Stdout: &stdout, Stderr: &stderr}
		if stdin != "" {
			streams.Stdin = strings.NewReader(stdin)
		}

		err = executor.StreamWithContext(ctx, streams)
		switch {
		case err == nil:
			return stdout.Bytes(), nil
		case ctx.Err() != nil: // the stream may still be writing to the buffers
			return nil, fmt.Errorf("running garage in Pod %s: %w", pod.Name, err)
		default:
			_, cause, _ := strings.Cut(stderr.String(), "Error: ") // log lines come first
			cause = strings.Join(strings.Fields(cause), " ")
			return nil, fmt.Errorf("running garage in Pod %s: %w: %s", pod.Name, err, msgfmt.Truncate(cause, maxCauseLength))
		}
	}
}

// call invokes an Admin API endpoint over RPC, which needs no admin token, and decodes the reply into reply.
func (run CLI) call(ctx context.Context, pod *corev1.Pod, endpoint, request string, reply any) error {
	output, err := run(ctx, pod, "", "json-api", endpoint, request)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(output, reply); err != nil { // the decoder's error can quote a token
		return fmt.Errorf("the reply of Pod %s to %s is not understood", pod.Name, endpoint)
	}
	return nil
}

// admin returns a client for the endpoints of the Pod that take no parameters.
func (run CLI) admin(pod *corev1.Pod) *adminapi.Client {
	api, _ := adminapi.New("http://"+pod.Name, "unused", cliTransport{run: run, pod: pod}) // a Pod's name is a valid host
	return api
}

type cliTransport struct {
	run CLI
	pod *corev1.Pod
}

// RoundTrip implements http.RoundTripper.
func (t cliTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	payload := "null"
	reply := json.RawMessage{}
	if request.URL.Query().Has("node") {
		payload = `{"node":"self","body":null}`
	}
	if err := t.run.call(request.Context(), t.pod, path.Base(request.URL.Path), payload, &reply); err != nil {
		return nil, err
	}
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(bytes.NewReader(reply))}, nil
}
