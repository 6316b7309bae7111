package controller

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/scheme"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/remotecommand"

	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/rook/agent"
	"github.com/holdfast-dev/holdfast/internal/rook/jobs"
)

const (
	execTimeout = 90 * time.Second
	// killTimeout ends the command in the Pod before the controller gives up on it.
	killTimeout = execTimeout - 10*time.Second
	// toolboxContainer is the container of Rook's toolbox, which may have sidecars.
	toolboxContainer = "rook-ceph-tools"
)

// Exec runs a command in the Pod of one of the controller's Jobs and returns its standard output.
type Exec func(ctx context.Context, pod *corev1.Pod, argv []string) ([]byte, error)

// NewExec returns an Exec that uses the pods/exec subresource.
func NewExec(config *rest.Config) (Exec, error) {
	core, err := corev1client.NewForConfig(config)
	if err != nil {
		return nil, err
	}

	return func(ctx context.Context, pod *corev1.Pod, argv []string) ([]byte, error) {
		// Closing the stream does not stop the command. Without its own limit, a ceph command that waits for a manager
		// could take effect long after the controller gave up.
		command := append([]string{"timeout", "--signal=KILL", fmt.Sprint(killTimeout.Seconds())}, argv...)
		options := &corev1.PodExecOptions{Container: jobs.Container, Command: command, Stdout: true, Stderr: true}
		if pods.Container(pod, jobs.Container) == nil {
			options.Container = "" // the only container of another Pod
		}

		if pods.Has(pod, toolboxContainer) {
			options.Container = toolboxContainer
		}

		url := core.RESTClient().Post().Namespace(pod.Namespace).Resource("pods").Name(pod.Name).SubResource("exec").
			VersionedParams(options, scheme.ParameterCodec).URL()
		executor, err := remotecommand.NewSPDYExecutor(config, http.MethodPost, url)
		if err != nil {
			return nil, err
		}

		ctx, cancel := context.WithTimeout(ctx, execTimeout)
		defer cancel()
		var stdout, stderr bytes.Buffer
		err = executor.StreamWithContext(ctx, remotecommand.StreamOptions{Stdout: &stdout, Stderr: &stderr})

		switch {
		case err == nil:
			return stdout.Bytes(), nil
		case ctx.Err() != nil: // the stream may still be writing to the buffers
			return nil, fmt.Errorf("running a command in Pod %s: %w", pod.Name, err)
		}
		return nil, agent.CommandError(argv[0], err, stderr.String())
	}, nil
}
