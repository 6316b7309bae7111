// Package website decides which hostnames a GarageBucket may route to its website, and keeps its Ingress or HTTPRoute.
//
// It sends no request to Garage, so a withdrawn grant takes effect during an outage. status.websiteExposure is written
// before the route. It tells what to delete, and reserves the hostnames against other GarageBuckets.
package website

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/exposure"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

var (
	// gateWritten waits for the API server to accept a website's Ingress or HTTPRoute.
	gateWritten = wait.Gate{
		Name: "WebsiteRouteWritten", Patience: resource.Patience, Reason: v1beta2.ReasonExposureFailed,
	}
	// gateAccepted waits for the Gateway to accept a website's HTTPRoute.
	gateAccepted = wait.Gate{
		Name: "WebsiteRouteAccepted", Patience: resource.Patience, Reason: v1beta2.ReasonRouteNotAccepted,
	}
)

// routePoll is the retry interval while a route is not in place. Routes are not watched.
const routePoll = 10 * time.Second

// errUndecided leaves the route as it is. The bucket's own reconcile reports the cause.
var errUndecided = errors.New("the bucket or its cluster is not known")

// A site is the state of one reconcile.
type site struct {
	*managed.Session
	bucket *v1beta1.GarageBucket
	writer exposure.Writer
	target connect.Target
	// isPreview is true if the other GarageBuckets have specs that their statuses do not reflect yet.
	isPreview bool
}

func newSite(session *managed.Session, bucket *v1beta1.GarageBucket) *site {
	return &site{Session: session, bucket: bucket, writer: exposure.Writer{
		Applier: session.Applier,
		Events:  session.Events,
		Owner:   bucket,
		Name:    bucket.Name + "-website",
	}}
}

// Remove deletes the route of a GarageBucket that is being deleted.
func Remove(ctx context.Context, session *managed.Session, bucket *v1beta1.GarageBucket) error {
	session.RemoveConditions(v1beta1.ConditionWebsiteExposed)
	return newSite(session, bucket).removeRecorded(ctx, keepNone)
}

// Sync makes the route match spec.websiteExposure, and sets the WebsiteExposed condition. A hostname that is refused is
// left out, so that the others stay online.
func Sync(ctx context.Context, session *managed.Session, bucket *v1beta1.GarageBucket) error {
	const condition = v1beta1.ConditionWebsiteExposed
	s := newSite(session, bucket)
	if bucket.Spec.WebsiteExposure == nil {
		s.RemoveConditions(condition)
		return s.removeRecorded(ctx, keepNone)
	}

	message, err := s.expose(ctx)
	if problem, ok := errors.AsType[*resource.Problem](err); ok {
		s.SetCondition(condition, false, problem.Reason, problem.Message)
	} else if err == nil {
		s.SetCondition(condition, true, v1beta2.ReasonExposed, message)
	} else if errors.Is(err, errUndecided) {
		return nil
	}
	return err
}

// expose writes the route for the permitted hostnames, and returns the message of the condition.
func (s *site) expose(ctx context.Context) (string, error) {
	route, refused := s.plan(ctx)
	if err := resource.IgnoreProblem(refused); err != nil {
		return "", err
	}

	kind := exposure.KindOf(s.bucket.Spec.WebsiteExposure.Route)
	if len(route.Hostnames) == 0 { // a restored route is not in the status
		declaredErr := s.writer.Remove(ctx, kind)
		recordedErr := s.removeRecorded(ctx, keepNone)
		return "", cmp.Or(declaredErr, recordedErr, refused)
	}
	if err := s.removeRecorded(ctx, kind); err != nil {
		return "", err
	}

	reason, message, err := s.write(ctx, route)
	if err != nil {
		return "", err
	}

	switch {
	case refused != nil:
		return message, refused
	case reason == v1beta2.ReasonRouteNotAccepted:
		return message, resource.Blocked(gateAccepted.Closed(message)).After(routePoll).With(
			resource.Inspect("Check the route", kind, client.ObjectKey{Namespace: s.bucket.Namespace, Name: s.writer.Name}))
	case reason != v1beta2.ReasonExposed:
		return message, resource.Blocked(gateWritten.Closed(message)).After(routePoll).
			With(wait.EditSpec("Correct or remove spec.websiteExposure"))
	}
	return message, nil
}

// write records and applies the route.
func (s *site) write(ctx context.Context, route exposure.Route) (reason, message string, err error) {
	status := &s.bucket.Status
	before := s.routedHosts()
	next := &v1beta1.WebsiteExposureStatus{
		Type:      exposure.KindOf(route.Route),
		Name:      s.writer.Name,
		Hostnames: route.Hostnames,
	}

	drops := slices.ContainsFunc(before, func(host string) bool { return !slices.Contains(route.Hostnames, host) })
	if !drops && len(before) < len(route.Hostnames) {
		status.WebsiteExposure = next
		if err := s.SaveStatus(ctx); err != nil {
			return "", "", err
		}
	}

	reason, message = s.writer.Apply(ctx, route)
	if reason != v1beta2.ReasonExposureFailed {
		status.WebsiteExposure = next
		return reason, message, nil
	}

	// The route keeps what is still wanted and permitted. A tenant could otherwise keep a withdrawn hostname by making its
	// spec invalid.
	if err := s.writer.Narrow(ctx, route); err != nil {
		return reason, message + exposure.NotNarrowed(err), nil
	}
	status.WebsiteExposure = next
	return reason, message, nil
}

func (s *site) routedHosts() []string {
	return ptr.Deref(s.bucket.Status.WebsiteExposure, v1beta1.WebsiteExposureStatus{}).Hostnames
}

// keepNone makes removeRecorded delete a route of any kind.
const keepNone = ""

// removeRecorded deletes the route in the status, unless it has the given kind.
func (s *site) removeRecorded(ctx context.Context, keep string) error {
	recorded := s.bucket.Status.WebsiteExposure
	if recorded == nil || recorded.Type == keep {
		return nil
	}
	err := s.writer.Remove(ctx, recorded.Type)
	if err == nil {
		s.bucket.Status.WebsiteExposure = nil
	}
	return err
}

// plan returns the route with the permitted hostnames, and a Problem if anything was refused.
func (s *site) plan(ctx context.Context) (route exposure.Route, err error) {
	if err := s.Authorize(ctx, v1beta2.KindGarageCluster, s.bucket.Spec.ClusterRef); err != nil {
		return route, err
	}
	if policy.WithdrawsWebsite(s.bucket) { // Garage may not know that yet
		return route, notAWebsite()
	}

	s.target, err = connect.Resolve(ctx, s.Client, managed.Locate(s.bucket, s.bucket.Spec.ClusterRef))
	wasObserved := s.bucket.Status.WebsiteEnabled != nil
	if err != nil || !wasObserved {
		return route, errUndecided
	}
	return s.planRoute(ctx)
}

// planRoute is plan once the site has its target.
func (s *site) planRoute(ctx context.Context) (route exposure.Route, err error) {
	spec := s.bucket.Spec.WebsiteExposure
	front := s.target.Front()
	endpoints, err := connect.Endpoints(front)
	if err != nil {
		return route, err
	}
	if err := s.checkWebsite(); err != nil {
		return route, err
	}

	if err := s.checkBackend(); err != nil {
		return route, err
	}

	route = exposure.Route{Route: spec.Route, Backend: spec.BackendRef, Port: endpoints.WebPort}
	if route.Backend.Name == "" {
		route.Backend = v1beta1.BackendReference{Namespace: front.Namespace, Name: exposure.Service(front)}
	}
	return s.addHosts(ctx, route)
}

// requestedHosts returns the hostnames that spec.websiteExposure asks for, and the one under which Garage knows the
// website.
func requestedHosts(bucket *v1beta1.GarageBucket, target connect.Target, alias string) (hosts []string, own string) {
	own = cmp.Or(target.WebsiteHost(alias), alias)
	if hosts := bucket.Spec.WebsiteExposure.Hostnames; len(hosts) > 0 {
		return hosts, own
	}
	return []string{own}, own
}

// Render returns the route that a bucket with the alias asks for, without its name and backend, or nil if it asks for
// none. It does not check whether the hostnames are permitted.
func Render(bucket *v1beta1.GarageBucket, target connect.Target, alias string) *unstructured.Unstructured {
	spec := bucket.Spec.WebsiteExposure
	if spec == nil {
		return nil
	}
	hosts, _ := requestedHosts(bucket, target, alias)
	return exposure.Writer{Owner: bucket}.Render(exposure.Route{Route: spec.Route, Hostnames: hosts})
}

// addHosts adds the permitted hostnames to the route, and returns the first refusal.
func (s *site) addHosts(ctx context.Context, route exposure.Route) (exposure.Route, error) {
	alias := s.bucket.Status.GlobalAlias
	hosts, own := requestedHosts(s.bucket, s.target, alias)

	var refused error
	for _, host := range hosts {
		problem := s.checkHost(ctx, host)
		if err := resource.IgnoreProblem(problem); err != nil {
			return route, err
		}
		refused = cmp.Or(refused, problem)
		if problem != nil {
			continue
		}
		route.Hostnames = append(route.Hostnames, host)
		if s.aliasOf(host) != alias {
			route.RewriteHost = own
		}
	}
	return route, refused
}

func (s *site) isTenant() bool { return s.bucket.Namespace != s.target.Cluster.Namespace }

// aliasOf returns the global alias that Garage looks up for a Host header.
func (s *site) aliasOf(host string) string {
	rootDomain := s.target.WebsiteHost("") // with its leading dot
	return strings.TrimSuffix(host, rootDomain)
}

func notAWebsite() error {
	return resource.Waiting(v1beta1.ReasonWebsiteNotServed, "The bucket is not a website.").
		With(wait.EditSpec("Set spec.website.enabled to true, or remove spec.websiteExposure"))
}

func (s *site) checkWebsite() error {
	status := s.bucket.Status
	switch {
	case !ptr.Deref(status.WebsiteEnabled, false):
		return notAWebsite()
	case !s.target.ServesWebsites():
		return resource.Waiting(v1beta1.ReasonWebsiteNotServed, "The website is not served.").
			With(wait.Do("Set spec.webApi.enabled of the GarageCluster to true"))
	case status.GlobalAlias == "":
		return resource.Waiting(v1beta1.ReasonWebsiteNotServed, "Waiting for the bucket to get its global alias.").
			With(wait.EditSpec("Check spec.globalAlias"))
	}
	return nil
}

func (s *site) checkBackend() error {
	spec := s.bucket.Spec.WebsiteExposure
	namespace := s.bucket.Namespace
	var cause, advice string
	switch {
	case len(s.writer.Name) > validation.DNS1123SubdomainMaxLength:
		cause = "The GarageBucket's name is too long for that of a route."
		advice = "Use at most 245 characters"
	case spec.Ingress != nil && (s.isTenant() || cmp.Or(spec.BackendRef.Namespace, namespace) != namespace):
		cause = "An Ingress cannot reach a Service in another namespace."
		advice = "Use spec.websiteExposure.gateway"
	case spec.BackendRef.Name == "" && s.target.IsExternal():
		cause = "A management handle has no Service."
		advice = "Set spec.websiteExposure.backendRef"
	default:
		return nil
	}
	return resource.Stalled(v1beta1.ReasonInvalidSpec, "%s", cause).With(wait.Do(advice))
}

func (s *site) checkHost(ctx context.Context, host string) error {
	alias := s.bucket.Status.GlobalAlias
	if s.bucket.Spec.WebsiteExposure.Ingress != nil && s.aliasOf(host) != alias {
		return resource.Stalled(v1beta1.ReasonInvalidSpec,
			"Garage would not find the bucket under the host %s, and an Ingress cannot rewrite it.", host).
			With(wait.EditSpec("Set spec.globalAlias to that host, or use spec.websiteExposure.gateway"))
	}
	if err := s.authorizeHost(ctx, host); err != nil {
		return err
	}
	return s.checkUnused(ctx, host)
}

// authorizeHost returns a Problem if a tenant wants a host outside the cluster's domain that no grant gives it. A
// global alias proves nothing, because the tenant chooses it.
func (s *site) authorizeHost(ctx context.Context, host string) error {
	if !s.isTenant() || host == s.target.WebsiteHost(s.bucket.Status.GlobalAlias) {
		return nil
	}

	var grants v1beta1.GarageReferenceGrantList
	if err := s.Client.List(ctx, &grants, client.UnsafeDisableDeepCopy); err != nil {
		return err
	}

	ref := managed.Reference(v1beta1.KindGarageBucket, s.bucket, v1beta2.KindGarageCluster, s.bucket.Spec.ClusterRef)
	for i := range grants.Items {
		if grant := &grants.Items[i]; policy.CoversHost(grant.Spec.WebsiteHostnames, host) {
			allowed, err := s.Allows(ctx, grant, ref)
			if err != nil {
				return err
			}
			if allowed {
				return nil
			}
		}
	}

	return resource.Waiting(v1beta1.ReasonReferenceNotPermitted, "The hostname %s is not permitted.", host).
		With(wait.Do("Add it to spec.websiteHostnames of the GarageReferenceGrant in namespace " + ref.ToNamespace))
}

// checkUnused returns a Problem if the host belongs to the S3 endpoint or another bucket. The GarageBucket that routes
// a host keeps it. If two took it at the same moment, the older one does.
func (s *site) checkUnused(ctx context.Context, host string) error {
	var routing v1beta1.GarageBucketList
	if err := s.Client.List(ctx, &routing, managed.WithHostname(host), client.UnsafeDisableDeepCopy); err != nil {
		return err
	}

	holds := slices.Contains(s.routedHosts(), host)
	isTaken := slices.ContainsFunc(routing.Items, func(other v1beta1.GarageBucket) bool {
		age := other.CreationTimestamp.Compare(s.bucket.CreationTimestamp.Time)
		isOlder := age < 0 || (age == 0 && other.UID < s.bucket.UID)
		isReleased := s.isPreview && releases(&other, host)
		return other.UID != s.bucket.UID && (!holds || isOlder) && !isReleased
	})
	if alias := s.aliasOf(host); !holds && alias != host && alias != s.bucket.Status.GlobalAlias {
		named, err := s.namedBuckets(ctx, alias)
		if err != nil {
			return err
		}
		isTaken = isTaken || len(named) > 0
	}

	if isTaken || policy.CoversHost(s.s3Hostnames(), host) {
		return resource.Waiting(v1beta1.ReasonHostnameConflict,
			"The hostname %s belongs to another bucket or to the S3 endpoint.", host).With(wait.Do("Choose another"))
	}
	return nil
}

// namedBuckets returns the cluster's GarageBuckets with a global alias. It sets the session's Target, which
// ListBuckets needs, because the session may not have connected.
func (s *site) namedBuckets(ctx context.Context, alias string) ([]v1beta1.GarageBucket, error) {
	s.Target = s.target
	return s.ListBuckets(ctx, managed.WithAlias(alias))
}

func (s *site) s3Hostnames() []string {
	return slices.Concat(s.target.Cluster.Spec.S3Exposure.Hostnames, s.target.Front().Spec.S3Exposure.Hostnames)
}
