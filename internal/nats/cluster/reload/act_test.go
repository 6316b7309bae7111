package reload

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
)

func TestRefusalQuotesNoSecret(t *testing.T) {
	pod := &corev1.Pod{Spec: corev1.PodSpec{Volumes: []corev1.Volume{{Name: "extra-config"}}}}
	pod.Spec.Volumes[0].Secret = &corev1.SecretVolumeSource{Items: []corev1.KeyToPath{{Key: "x.conf"}}}

	for refusal, want := range map[string]string{
		"config reload not supported for JetStreamKey: old=canary, new=canary": "not supported for JetStreamKey",
		`extra.conf:2:1: unknown field "canary"`:                               "see its log",
	} {
		err := WithoutValues(fmt.Errorf("%w: %s", sysapi.ErrRefused, refusal), observe.Server{Pod: pod})
		if !errors.Is(err, sysapi.ErrRefused) || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", refusal, err, want)
		}
	}
}
