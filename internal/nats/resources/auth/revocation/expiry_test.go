package revocation

import (
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
)

func TestOnlyExpiredRevocationsAreRemoved(t *testing.T) {
	const end = 1000
	entry := func(at, expiredBy int64) v1beta1.RevokedKey {
		key := v1beta1.RevokedKey{PublicKey: "u", At: metav1.Unix(at, 0)}
		if expiredBy != 0 {
			key.ExpiredBy = new(metav1.Unix(expiredBy, 0))
		}
		return key
	}

	signed := func(key string, at int64) []*jwt.AccountClaims {
		return []*jwt.AccountClaims{{Account: jwt.Account{Revocations: jwt.RevocationList{key: at}}}}
	}
	also := func(key v1beta1.RevokedKey) Sources { return Sources{Requests: []Request{{RevokedKey: key}}} }

	for name, tc := range map[string]struct {
		in      Sources
		pending []Request
		early   time.Duration
		removed bool
	}{
		"expired":                           {removed: true},
		"within the clock margin":           {early: time.Second},
		"a user waits for it":               {pending: []Request{{RevokedKey: entry(10, end)}}},
		"repeated by a JWT":                 {in: Sources{JWTs: signed("u", 10)}, removed: true},
		"a JWT has a later one":             {in: Sources{JWTs: signed("u", 11)}},
		"an earlier permanent one":          {in: also(entry(9, 0))},
		"a later permanent one":             {in: also(entry(11, 0))},
		"an earlier one that ends later":    {in: also(entry(9, end+1))},
		"a later one that ends later":       {in: also(entry(11, end+1))},
		"a later one that ends earlier":     {in: also(entry(11, end-1)), early: time.Second},
		"covered by a revocation of all":    {in: Sources{JWTs: signed(jwt.All, 10)}},
		"a later one that has expired, too": {in: also(entry(11, end)), removed: true},
	} {
		tc.in.Recorded = []v1beta1.Revocation{{RevokedKey: entry(10, end)}}
		got := Unexpired(Merge(tc.in), tc.pending, time.Unix(end+1, 0).Add(clockMargin-tc.early))
		if (len(got) == 0) != tc.removed {
			t.Errorf("%s: got %v", name, got)
		}
	}

	for _, order := range [][2]int64{{0, end}, {end, 0}} {
		if got := Journal([]v1beta1.RevokedKey{entry(10, order[0])}, entry(11, order[1])); got[0].ExpiredBy != nil {
			t.Errorf("the journal gave a permanent revocation an end: %v", got)
		}
	}
}
