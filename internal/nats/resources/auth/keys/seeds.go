package keys

import (
	"context"

	corev1 "k8s.io/api/core/v1"
)

// maxRemembered is the size of the largest Secret that Seeds keeps, in bytes. A tenant chooses that size.
const maxRemembered = 16 << 10

// Seeds has the generated seed Secrets of one owner, by name, as one reconcile has read or written them. A missing
// Secret is nil. Seeds must not outlive the reconcile, and is not safe for concurrent use.
type Seeds map[string]*corev1.Secret

func (s Seeds) remember(name string, secret *corev1.Secret) {
	delete(s, name)
	if s != nil && (secret == nil || secret.Size() <= maxRemembered) {
		s[name] = secret
	}
}

// GetSeed is like Get for a generated seed Secret. It sends no request if the owner's Seeds has the answer.
func (s *Store) GetSeed(ctx context.Context, owner Owner, name string) (*corev1.Secret, error) {
	if secret, known := owner.Seeds[name]; known {
		return secret, nil
	}
	secret, err := s.Get(ctx, owner.GetNamespace(), name)
	if err == nil {
		owner.Seeds.remember(name, secret)
	}
	return secret, err
}
