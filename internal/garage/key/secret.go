package key

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

const (
	defaultIDKey     = "access-key-id"
	defaultSecretKey = "secret-access-key"
)

// stored returns the credentials in the Secret.
func (s *syncer) stored() (id, secret string) {
	t, data := s.key.Spec.SecretTemplate, s.secret.Data
	id = string(data[cmp.Or(t.AccessKeyIDKey, defaultIDKey)])
	return id, string(data[cmp.Or(t.SecretAccessKeyKey, defaultSecretKey)])
}

// storedSecretKey returns the secret key in the Secret, or "" if the Secret does not have the current access key ID.
func (s *syncer) storedSecretKey() string {
	if id, secret := s.stored(); id == s.key.Status.AccessKeyID {
		return secret
	}
	return ""
}

func (s *syncer) secretData() (data map[string][]byte, err error) {
	t, data := s.key.Spec.SecretTemplate, map[string][]byte{}
	if kind := corev1.SecretType(t.Type); kind == corev1.SecretTypeServiceAccountToken ||
		kind == corev1.SecretTypeBootstrapToken {
		return nil, resource.Stalled(v1beta1.ReasonInvalidSpec, "spec.secretTemplate.type must not be a Kubernetes token.")
	}
	put := func(key, value string) {
		if _, taken := data[key]; taken {
			err = resource.Stalled(v1beta1.ReasonInvalidSpec, "spec.secretTemplate uses the data key %s twice.", key)
		}
		data[key] = []byte(value)
	}
	for key, value := range t.AdditionalData {
		put(key, value)
	}
	put(cmp.Or(t.AccessKeyIDKey, defaultIDKey), s.observed.ID)
	put(cmp.Or(t.SecretAccessKeyKey, defaultSecretKey), s.observed.Secret)
	if ptr.Deref(t.IncludeEndpoint, true) {
		scheme, host, _ := strings.Cut(s.Target.S3, "://")
		put(cmp.Or(t.EndpointKey, "endpoint"), s.Target.S3)
		put(cmp.Or(t.HostKey, "host"), host)
		put(cmp.Or(t.SchemeKey, "scheme"), scheme)
	}
	if ptr.Deref(t.IncludeRegion, true) {
		put(cmp.Or(t.RegionKey, "region"), s.Target.Region())
	}
	if key := cmp.Or(t.BucketNameKey, "bucket"); t.IncludeBucketName {
		put(key, cmp.Or(s.declared.bucketName, string(s.secret.Data[key]))) // keep the name while the bucket is unavailable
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
	if ref := s.key.Status.SecretRef; ref != nil && ref.Name != s.secret.Name {
		old, err := s.ReadSecret(ctx, ref.Name)
		if err == nil && s.Identity().Relation(s.key, old) != owner.Unrelated {
			err = s.Applier.Delete(ctx, old, apply.At(old))
		}
		if err != nil {
			return err
		}
	}
	s.key.Status.SecretRef = &v1beta1.ObjectReference{Namespace: s.secret.Namespace, Name: s.secret.Name}
	return nil
}
