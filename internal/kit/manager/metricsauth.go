package manager

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/go-logr/logr"
	authenticationv1 "k8s.io/api/authentication/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/cache"
	"k8s.io/apimachinery/pkg/util/net"
	"k8s.io/apimachinery/pkg/util/wait"
	authentication "k8s.io/client-go/kubernetes/typed/authentication/v1"
	authorization "k8s.io/client-go/kubernetes/typed/authorization/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"
)

const (
	// These are the times for which the result of a review is reused.
	tokenLifetime   = time.Minute
	allowedLifetime = 5 * time.Minute
	deniedLifetime  = 30 * time.Second

	reviewTimeout    = 10 * time.Second
	maxCachedReviews = 1024

	authenticatedGroup = "system:authenticated"
)

// metricsAuth admits the requests whose bearer token the API server accepts and authorizes for the path.
//
// It replaces the filter of controller-runtime, which links gRPC, CEL and html/template. The last of these calls
// methods by name, so the linker must then keep every exported method in the program.
type metricsAuth struct {
	tokens authentication.TokenReviewInterface
	access authorization.SubjectAccessReviewInterface
	// The caches are separate, so that invalid tokens do not evict the decisions about valid ones.
	users, decisions *cache.LRUExpireCache
}

func newMetricsFilter(cluster *rest.Config, httpClient *http.Client) (server.Filter, error) {
	tokens, tokensErr := authentication.NewForConfigAndClient(cluster, httpClient)
	access, accessErr := authorization.NewForConfigAndClient(cluster, httpClient)
	if err := errors.Join(tokensErr, accessErr); err != nil {
		return nil, fmt.Errorf("creating the review clients: %w", err)
	}

	a := &metricsAuth{
		tokens:    tokens.TokenReviews(),
		access:    access.SubjectAccessReviews(),
		users:     cache.NewLRUExpireCache(maxCachedReviews),
		decisions: cache.NewLRUExpireCache(maxCachedReviews),
	}
	return func(log logr.Logger, next http.Handler) (http.Handler, error) { return a.protect(log, next), nil }, nil
}

func (a *metricsAuth) protect(log logr.Logger, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		status, err := a.review(request)
		if err != nil {
			log.Error(err, "Cannot review a request for metrics")
		}
		if status != http.StatusOK {
			http.Error(w, http.StatusText(status), status)
			return
		}
		next.ServeHTTP(w, request)
	})
}

// review returns the HTTP status of a request: 200 if it is admitted, and otherwise 401, 403 or 500.
func (a *metricsAuth) review(request *http.Request) (int, error) {
	header := strings.Fields(request.Header.Get("Authorization"))
	if len(header) != 2 || !strings.EqualFold(header[0], "Bearer") {
		return http.StatusUnauthorized, nil
	}

	ctx, stop := context.WithTimeout(request.Context(), reviewTimeout)
	defer stop()

	token, err := a.authenticate(ctx, header[1])
	if err != nil {
		return http.StatusInternalServerError, fmt.Errorf("reviewing the token: %w", err)
	}
	if !token.Authenticated {
		return http.StatusUnauthorized, nil
	}

	allowed, err := a.authorize(ctx, accessOf(token.User, request))
	if err != nil {
		return http.StatusInternalServerError, fmt.Errorf("reviewing the access of %s: %w", token.User.Username, err)
	}
	if !allowed {
		return http.StatusForbidden, nil
	}
	return http.StatusOK, nil
}

func (a *metricsAuth) authenticate(ctx context.Context, token string) (authenticationv1.TokenReviewStatus, error) {
	key := sha256.Sum256([]byte(token))
	if cached, found := a.users.Get(key); found {
		return cached.(authenticationv1.TokenReviewStatus), nil
	}

	review, err := createReview(ctx, a.tokens.Create,
		&authenticationv1.TokenReview{Spec: authenticationv1.TokenReviewSpec{Token: token}})
	if err != nil {
		return authenticationv1.TokenReviewStatus{}, err
	}
	if review.Status.Authenticated || review.Status.Error == "" { // an authenticator's error can be temporary
		a.users.Add(key, review.Status, tokenLifetime)
	}
	return review.Status, nil
}

func (a *metricsAuth) authorize(ctx context.Context, spec authorizationv1.SubjectAccessReviewSpec) (bool, error) {
	encoded, err := spec.Marshal() // sorts the keys of maps
	if err != nil {
		return false, err
	}

	key := sha256.Sum256(encoded)
	if cached, found := a.decisions.Get(key); found {
		return cached.(bool), nil
	}

	review, err := createReview(ctx, a.access.Create, &authorizationv1.SubjectAccessReview{Spec: spec})
	if err != nil {
		return false, err
	}

	allowed := review.Status.Allowed && !review.Status.Denied
	lifetime := deniedLifetime
	if allowed {
		lifetime = allowedLifetime
	}

	a.decisions.Add(key, allowed, lifetime)
	return allowed, nil
}

// accessOf returns the review that asks whether the user may send the request.
func accessOf(user authenticationv1.UserInfo, request *http.Request) authorizationv1.SubjectAccessReviewSpec {
	spec := authorizationv1.SubjectAccessReviewSpec{
		User:   user.Username,
		UID:    user.UID,
		Groups: user.Groups,
		Extra:  map[string]authorizationv1.ExtraValue{},
		NonResourceAttributes: &authorizationv1.NonResourceAttributes{
			Verb: strings.ToLower(request.Method),
			Path: request.URL.Path,
		},
	}

	isAnonymous := user.Username == "system:anonymous" || slices.Contains(user.Groups, "system:unauthenticated")
	if !isAnonymous && !slices.Contains(user.Groups, authenticatedGroup) {
		spec.Groups = append(slices.Clone(user.Groups), authenticatedGroup)
	}

	for key, values := range user.Extra {
		spec.Extra[key] = authorizationv1.ExtraValue(values)
	}
	return spec
}

// createReview sends a review, and repeats it after a temporary failure of the API server.
func createReview[T any](
	ctx context.Context, create func(context.Context, T, metav1.CreateOptions) (T, error), review T,
) (result T, err error) {
	backoff := wait.Backoff{Duration: 500 * time.Millisecond, Factor: 1.5, Jitter: 0.2, Steps: 5}
	retriable := func(err error) bool { return ctx.Err() == nil && isTemporary(err) }
	err = retry.OnError(backoff, retriable, func() error {
		result, err = create(ctx, review, metav1.CreateOptions{})
		return err
	})
	return result, err
}

func isTemporary(err error) bool {
	_, suggestsDelay := apierrors.SuggestsClientDelay(err)
	return suggestsDelay || net.IsConnectionReset(err) || net.IsHTTP2ConnectionLost(err) ||
		apierrors.IsInternalError(err) || apierrors.IsTimeout(err) || apierrors.IsTooManyRequests(err)
}
