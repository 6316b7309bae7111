package user

import (
	"testing"
	"time"

	"github.com/nats-io/nkeys"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/record"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/revocation"
)

func TestOnlyASettledUserWithOneKeyNeedsNoJournal(t *testing.T) {
	t.Parallel()
	creds := issue(signer)
	other := newKey(nkeys.PrefixByteUser).Public
	for name, c := range map[string]struct {
		change func(*State)
		want   bool
	}{
		"settled":        {change: func(*State) {}, want: true},
		"not deleted":    {change: func(s *State) { s.User.DeletionTimestamp = nil }},
		"edited":         {change: func(s *State) { s.User.Generation++ }},
		"lost status":    {change: func(s *State) { s.ClearKey() }},
		"supplied key":   {change: func(s *State) { s.User.Spec.PublicKey = other }},
		"journalled key": {change: func(s *State) { s.journal(other, s.Now) }},
		"other Secret":   {change: func(s *State) { s.User.Status.SecretRef.Name = "earlier" }},
		"taken key":      {change: func(s *State) { s.IsTaken = func(string) bool { return true } }},
		"other recorded key": {change: func(s *State) {
			s.Issued.Keys = map[string]record.Entry{other: {Owner: record.UserOwner(s.User)}}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newState(creds)
			s.Now = s.Now.Add(time.Minute)
			s.User.Generation = 2
			s.User.DeletionTimestamp = new(metav1.Unix(s.Now.Unix(), 0))
			s.User.Status.ObservedGeneration = 1
			s.User.Status.SecretRef.Name = keys.CredentialsOf(s.User).Name
			c.change(s)

			implied, got := s.ImpliedRevocation()
			if got != c.want {
				t.Fatalf("ImpliedRevocation reported %t, want %t", got, c.want)
			}
			if !got {
				return
			}

			due := revocation.Due(s.User, false /* denied */, nil, s.Now)
			derived := revocation.List([]v1beta1.Revocation{{RevokedKey: due[0].RevokedKey}})
			if !implied.At.Equal(s.User.DeletionTimestamp) || !revocation.Covers(derived, []v1beta1.RevokedKey{implied}) {
				t.Errorf("the user waits for %v, but the account revokes %v", implied, derived)
			}
			if !s.HasRecorded(creds) || s.HasRecorded(issue(signer)) || s.HasRecorded(keys.Credentials{Key: creds.Key}) {
				t.Error("HasRecorded must accept only the recorded key with the recorded JWT")
			}
		})
	}
}
