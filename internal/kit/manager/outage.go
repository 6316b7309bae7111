package manager

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/url"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/holdfast-dev/holdfast/internal/kit/sleep"
)

const (
	// outagePollInterval is how often a starting operator tries an API server that is unavailable.
	outagePollInterval = 2 * time.Second
	// pingTimeout bounds one such attempt.
	pingTimeout = 10 * time.Second
)

// newWhenAvailable is like New, but waits for as long as the API server is unavailable. An exit would make the kubelet
// delay the next start by up to five minutes.
func newWhenAvailable(ctx context.Context, cluster *rest.Config, o Options) (manager.Manager, error) {
	api, err := discovery.NewDiscoveryClientForConfig(cluster)
	if err != nil {
		return nil, fmt.Errorf("creating the discovery client: %w", err)
	}

	for {
		var m manager.Manager
		err := api.RESTClient().Get().AbsPath("/api").Timeout(pingTimeout).Do(ctx).Error()
		// Every user may read /api, except while a starting API server has not loaded its RBAC rules.
		isStarting := apierrors.IsForbidden(err)
		if err == nil {
			m, err = New(cluster, o)
		}
		if !isStarting && !isUnavailable(err) {
			return m, err
		}

		log.Log.Error(err, "Waiting for the API server")
		if err := sleep.For(ctx, outagePollInterval); err != nil {
			return nil, err
		}
	}
}

// errSetupInterrupted means that the process must start again, because a setup cannot run twice.
var errSetupInterrupted = errors.New("the API server was unavailable during the setup")

// setupFailure returns the result of Run for the error of a setup. An API server that has lost etcd still serves its
// discovery documents, so the setup can be the first to notice an outage.
func setupFailure(ctx context.Context, err error) error {
	if !isUnavailable(err) {
		return err
	}

	if sleep.For(ctx, outagePollInterval) != nil {
		return nil //nolint:nilerr // the process was asked to stop
	}
	return fmt.Errorf("%w: %w", errSetupInterrupted, err)
}

// isUnavailable reports whether err means that the API server is absent or overloaded, and not that it has refused.
func isUnavailable(err error) bool {
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		return false
	}

	_, unanswered := errors.AsType[*url.Error](err)
	return unanswered || errors.Is(err, context.DeadlineExceeded) ||
		apierrors.IsTimeout(err) || apierrors.IsServerTimeout(err) || apierrors.IsTooManyRequests(err) ||
		apierrors.IsServiceUnavailable(err) || apierrors.IsInternalError(err)
}
