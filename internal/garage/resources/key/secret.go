package key

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

const (
	defaultIDKey       = "access-key-id"
	defaultSecretKey   = "secret-access-key"
	defaultEndpointKey = "endpoint"
	defaultRegionKey   = "region"
)

// otherRegionVariable pairs the two environment variables for the region. Some AWS SDKs read only one of them.
var otherRegionVariable = map[string]string{"AWS_REGION": "AWS_DEFAULT_REGION", "AWS_DEFAULT_REGION": "AWS_REGION"}

// secretPoll is the retry interval while another GarageKey is giving up the Secret.
const secretPoll = 3 * time.Second

// A Login is what the Secret of a GarageKey tells an S3 client. A field that the Secret lacks is empty.
type Login struct{ AccessKeyID, SecretAccessKey, Endpoint, Region string }

// LoginIn reads the Secret of a GarageKey.
func LoginIn(key *v1beta1.GarageKey, secret *corev1.Secret) Login {
	t := key.Spec.SecretTemplate
	return Login{
		AccessKeyID:     string(secret.Data[cmp.Or(t.AccessKeyIDKey, defaultIDKey)]),
		SecretAccessKey: string(secret.Data[cmp.Or(t.SecretAccessKeyKey, defaultSecretKey)]),
		Endpoint:        string(secret.Data[cmp.Or(t.EndpointKey, defaultEndpointKey)]),
		Region:          string(secret.Data[cmp.Or(t.RegionKey, defaultRegionKey)]),
	}
}

// storedCredentials returns the credentials in the Secret.
func (s *syncer) storedCredentials() (id, secret string) {
	login := LoginIn(s.key, s.secret)
	return login.AccessKeyID, login.SecretAccessKey
}

// storedSecretKey returns the secret key in the Secret, or "" if the Secret does not have the current access key ID.
func (s *syncer) storedSecretKey() string {
	if id, secret := s.storedCredentials(); id == s.key.Status.AccessKeyID {
		return secret
	}
	return ""
}

// secretData returns the contents of the Secret, and a Problem if spec.secretTemplate is invalid.
func (s *syncer) secretData() (map[string][]byte, error) {
	t := s.key.Spec.SecretTemplate
	kind := corev1.SecretType(t.Type)
	if kind == corev1.SecretTypeServiceAccountToken || kind == corev1.SecretTypeBootstrapToken {
		return nil, resource.Stalled(v1beta1.ReasonInvalidSpec, "spec.secretTemplate.type must not be a Kubernetes token.").
			With(wait.EditSpec("Correct the spec"))
	}

	var err error
	data := map[string][]byte{}
	put := func(key, value string) {
		if _, taken := data[key]; taken {
			err = resource.Stalled(v1beta1.ReasonInvalidSpec, "spec.secretTemplate uses the data key %s twice.", key).
				With(wait.EditSpec("Correct the spec"))
		}
		data[key] = []byte(value)
	}

	for key, value := range t.AdditionalData {
		put(key, value)
	}

	put(cmp.Or(t.AccessKeyIDKey, defaultIDKey), s.observed.ID)
	put(cmp.Or(t.SecretAccessKeyKey, defaultSecretKey), s.observed.Secret)
	if ptr.Deref(t.IncludeEndpoint, true) {
		scheme, host, _ := strings.Cut(s.Target.ClientS3, "://")
		put(cmp.Or(t.EndpointKey, defaultEndpointKey), s.Target.ClientS3)
		put(cmp.Or(t.HostKey, "host"), host)
		put(cmp.Or(t.SchemeKey, "scheme"), scheme)
	}

	if ptr.Deref(t.IncludeRegion, true) {
		put(cmp.Or(t.RegionKey, defaultRegionKey), s.region)
		if other, isVariable := otherRegionVariable[t.RegionKey]; isVariable && data[other] == nil {
			put(other, s.region)
		}
	}
	if t.IncludeBucketName {
		key := cmp.Or(t.BucketNameKey, "bucket")
		put(key, cmp.Or(s.declared.bucketName, string(s.secret.Data[key]))) // keep the name while the bucket is unavailable
	}
	if t.IncludeWebsiteURL && slices.ContainsFunc(s.key.Spec.BucketPermissions, hasBucketRef) {
		key := cmp.Or(t.WebsiteURLKey, "website-url")
		url := ptr.Deref(s.declared.websiteURL, string(s.secret.Data[key])) // as for the name
		if url != "" {
			put(key, url)
		}
	}
	if t.IncludeCredentialsFile {
		const format = "[%s]\naws_access_key_id = %s\naws_secret_access_key = %s\n"
		profile := cmp.Or(t.CredentialsFileProfile, "default")
		put(cmp.Or(t.CredentialsFileKey, "credentials"), fmt.Sprintf(format, profile, s.observed.ID, s.observed.Secret))
	}
	return data, err
}

// writeSecret writes the Secret and, after a rename, deletes the old one.
func (s *syncer) writeSecret(ctx context.Context) error {
	data, err := s.secretData()
	if err != nil {
		return err
	}

	t := s.key.Spec.SecretTemplate
	secretType := cmp.Or(corev1.SecretType(t.Type), corev1.SecretTypeOpaque)
	if err := s.WriteSecret(ctx, s.secret, t.SecretMetadata, secretType, data); err != nil {
		return err
	}
	if err := s.deleteRenamedSecret(ctx); err != nil {
		return err
	}
	s.key.Status.SecretRef = &v1beta1.ObjectReference{Namespace: s.secret.Namespace, Name: s.secret.Name}
	return nil
}

func (s *syncer) deleteRenamedSecret(ctx context.Context) error {
	ref := s.key.Status.SecretRef
	if ref == nil || ref.Name == s.secret.Name {
		return nil
	}
	old, err := s.ReadSecret(ctx, ref.Name)
	if err != nil {
		return err
	}
	if s.Identity().Relation(s.key, old) == owner.Unrelated {
		return nil
	}
	return s.Applier.Delete(ctx, old, apply.At(old))
}

func secretName(key *v1beta1.GarageKey) string { return cmp.Or(key.Spec.SecretTemplate.Name, key.Name) }

// claimSecret waits for a Secret that another GarageKey is renaming. It gives up its own old Secret first, because the
// two may be exchanging names. The credentials stay in Garage.
func (s *syncer) claimSecret(ctx context.Context) error {
	err := s.ClaimSecret(ctx, s.secret)
	if len(apply.Foreign(err)) == 0 {
		return err
	}

	other := s.findRenaming(ctx)
	if other == nil {
		return err
	}
	if err := s.deleteRenamedSecret(ctx); err != nil {
		return err
	}

	return resource.Waiting(v1beta1.ReasonSecretNotReady,
		"Waiting for GarageKey %s to give up Secret %s.", other.Name, s.secret.Name).
		With(wait.Do("Check the Ready condition of that GarageKey")).After(secretPoll)
}

// findRenaming returns the GarageKey that controls the Secret but declares another, or nil.
func (s *syncer) findRenaming(ctx context.Context) *v1beta1.GarageKey {
	controller := metav1.GetControllerOf(s.secret)
	if controller == nil {
		return nil
	}

	other := &v1beta1.GarageKey{}
	err := s.Client.Get(ctx, client.ObjectKey{Namespace: s.key.Namespace, Name: controller.Name}, other)
	if err != nil || other.UID != controller.UID || secretName(other) == s.secret.Name {
		return nil
	}
	return other
}

// checkEndpoint finds the region for the Secret, and reports whether an external endpoint answers. That does not affect
// Ready, because clients may reach an endpoint that the operator cannot.
func (s *syncer) checkEndpoint(ctx context.Context) error {
	const condition = v1beta1.ConditionEndpointVerified
	region, err := s.Pool.Region(ctx, s.Target, s.Garage)
	s.region = region
	if err != nil {
		return err
	}

	note := ""
	if declared := s.Target.DeclaredRegion(); declared != "" && declared != region {
		note = fmt.Sprintf(" The Secret has the server's region %.64q instead of the GarageCluster's %q.", region, declared)
	}

	endpoint := s.Target.ClientS3
	field := "spec.connectTo.s3Endpoint"
	isChecked := s.Target.IsExternal()
	if endpoint != s.Target.S3 {
		field = "spec.s3Api.clientEndpoint"
		isChecked = true
	}
	if !isChecked || !ptr.Deref(s.key.Spec.SecretTemplate.IncludeEndpoint, true) {
		s.RemoveConditions(condition)
		return nil
	}

	if reported := s.Pool.RegionAt(ctx, s.Garage, endpoint); reported == region {
		s.SetCondition(condition, true, v1beta1.ReasonEndpointAnswers, "Garage answers at "+endpoint+"."+note)
	} else {
		s.SetCondition(condition, false, v1beta1.ReasonEndpointUnverified, "The operator gets no answer from Garage at "+
			endpoint+". If clients get none either, correct "+field+" of the GarageCluster."+note)
	}
	return nil
}
