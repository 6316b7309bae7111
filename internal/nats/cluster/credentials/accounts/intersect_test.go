package accounts

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/wildcard"
)

var loginNames = []string{"u", "v", "w"}

// randomAuth leaves each user out, or puts it into the global or one of three other accounts.
func randomAuth(random *rand.Rand) *v1beta1.StaticAuth {
	patterns := []v1beta1.Subject{"a.*", "*.b", "a.b", "b.>", ">"}
	pattern := func() []v1beta1.Subject { return []v1beta1.Subject{patterns[random.IntN(len(patterns))]} }
	homes := make([][]v1beta1.StaticUser, 5)
	for _, name := range loginNames {
		user := v1beta1.StaticUser{Name: name, PasswordSecretRef: v1beta1.SecretKeyReference{Name: "s", Key: name}}
		if random.IntN(3) > 0 {
			user.Permissions = &v1beta1.Permissions{Publish: &v1beta1.SubjectPermission{Allow: pattern()}}
			if random.IntN(3) == 0 {
				user.Permissions.Publish.Deny = pattern()
			}
		}
		home := random.IntN(len(homes))
		homes[home] = append(homes[home], user)
	}

	auth := &v1beta1.StaticAuth{Users: homes[3]}
	for i, name := range []v1beta1.AccountName{"A", "B", "C"} {
		if len(homes[i]) > 0 || random.IntN(2) == 0 {
			auth.Accounts = append(auth.Accounts, v1beta1.StaticAccount{Name: name, Users: homes[i]})
		}
	}
	return auth
}

func mayPublish(auth *v1beta1.StaticAuth, name, subject string) bool {
	user, account := findUser(auth, name)
	rule := PermissionsOf(user).Pub
	matches := func(pattern string) bool { return wildcard.Covers(pattern, subject) }
	isAllowed := len(rule.Allow) == 0 || slices.ContainsFunc(rule.Allow, matches)
	return user.Name != "" && account.MaxConnections != noConnections && isAllowed &&
		!slices.ContainsFunc(rule.Deny, matches)
}

func TestIntersectGrantsNeverMoreAndNeverLess(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	for round := range 2000 {
		running := randomAuth(random)
		wanted := randomAuth(random)

		both := Intersect(running, v1beta1.NatsClusterSpec{StaticAuth: wanted})

		for _, name := range loginNames {
			for _, subject := range []string{"a.a", "a.b", "b.a", "b.b", "c"} {
				had := mayPublish(running, name, subject)
				want := had && mayPublish(wanted, name, subject)
				if got := mayPublish(both, name, subject); got != want {
					t.Fatalf("round %d: %s may publish to %s = %t, want %t", round, name, subject, got, want)
				}
				if had && !want && len(Reduced(running, both)) == 0 {
					t.Fatalf("round %d: that %s loses %s is not reported", round, name, subject)
				}
			}
		}
		for _, user := range render.StaticUsers(both) {
			_, want := findUser(running, user.Name)
			if _, got := findUser(both, user.Name); got.Name != want.Name {
				t.Fatalf("round %d: account of %s = %s, want %s", round, user.Name, got.Name, want.Name)
			}
		}
	}
}
