package access

import (
	"testing"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/catalog"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
)

func catalogOf(t *testing.T, objects ...client.Object) *catalog.Catalog {
	t.Helper()
	api := fake.NewClientBuilder().WithScheme(kube.Scheme).WithObjects(objects...).Build()
	c := catalog.New(&kube.Session{Client: api})
	t.Cleanup(c.Close)
	return c
}

func inTeam(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: "team", Name: name} }

// signAccount returns an account of the NatsOperator production, and its user app.
func signAccount(t *testing.T) (*natsauth.NatsAccount, *natsauth.NatsUser) {
	t.Helper()
	g := gomega.NewWithT(t)
	create := func(prefix nkeys.PrefixByte) (nkeys.KeyPair, string) {
		pair, err := nkeys.CreatePair(prefix)
		g.Expect(err).NotTo(gomega.HaveOccurred())
		public, err := pair.PublicKey()
		g.Expect(err).NotTo(gomega.HaveOccurred())
		return pair, public
	}
	sign := func(claims jwt.Claims, signer nkeys.KeyPair) string {
		token, err := claims.Encode(signer)
		g.Expect(err).NotTo(gomega.HaveOccurred())
		return token
	}
	operatorPair, _ := create(nkeys.PrefixByteOperator)
	accountPair, accountKey := create(nkeys.PrefixByteAccount)
	_, userKey := create(nkeys.PrefixByteUser)

	resource := &natsauth.NatsAccount{ObjectMeta: inTeam("shop")}
	resource.Spec.OperatorRef.Name = "production"
	resource.Status.PublicKey = accountKey
	resource.Status.JWT = sign(jwt.NewAccountClaims(accountKey), operatorPair)
	user := &natsauth.NatsUser{ObjectMeta: inTeam("app")}
	user.Status.IssuedJWT = sign(jwt.NewUserClaims(userKey), accountPair)
	return resource, user
}

func TestOnlyItsOwnOperatorWithdrawsAnAccount(t *testing.T) {
	for name, users := range map[string]int{"staging": 1, "production": 0} {
		resource, user := signAccount(t)
		operator := &natsauth.NatsOperator{ObjectMeta: inTeam(name)}
		operator.Status.DeletedAccounts = []natsauth.DeletedAccount{{PublicKey: resource.Status.PublicKey}}

		found := readAccount(t.Context(), catalogOf(t, resource, user, operator), resource.Status.PublicKey, nil)

		gomega.NewWithT(t).Expect(found.principals).To(gomega.HaveLen(users), name)
	}
}

func TestUsersWithUnreadableRolesAreNamed(t *testing.T) {
	resource, user := signAccount(t)
	user.Spec.Role = "reporter"

	found := readAccount(t.Context(), catalogOf(t, user), resource.Status.PublicKey, nil)

	gomega.NewWithT(t).Expect(found.notes).To(gomega.ContainElement(gomega.ContainSubstring("team/app")))
}

func TestUsersInExtraConfigAreUnknown(t *testing.T) {
	inline := func(text string) natscluster.ExtraConfig {
		return natscluster.ExtraConfig{Inline: &runtime.RawExtension{Raw: []byte(text)}}
	}
	for name, c := range map[string]struct {
		extra     natscluster.ExtraConfig
		isUnknown bool
	}{
		"none":           {},
		"other settings": {extra: inline(`{"max_pings_out": 3}`)},
		"accounts":       {extra: inline(`{"accounts": {"shop": {}}}`), isUnknown: true},
		"authorization":  {extra: inline(`{"authorization": {"user": "app"}}`), isUnknown: true},
		"a Secret": {
			extra: natscluster.ExtraConfig{SecretKeyRef: natscluster.SecretKeyReference{Name: "extra"}}, isUnknown: true,
		},
	} {
		cluster := &natscluster.NatsCluster{Spec: natscluster.NatsClusterSpec{ExtraConfig: c.extra}}

		found := readAccount(t.Context(), catalogOf(t), "", cluster)

		if found.isUnknown != c.isUnknown || (len(found.principals) == 0) != c.isUnknown {
			t.Errorf("%s: got %+v, want isUnknown = %t", name, found, c.isUnknown)
		}
	}
}

func TestKeyIsNamedByItsResourceOnTheBucketsCluster(t *testing.T) {
	bucket := &garagev1beta1.GarageBucket{ObjectMeta: inTeam("uploads")}
	bucket.Spec.ClusterRef.Name = "b"
	bucket.Status.BucketID = "1"
	bucket.Status.Keys = []garagev1beta1.BucketKey{{KeyID: "GK1"}}
	bucket.Status.Keys[0].Permissions.Read = true
	var keys []client.Object
	for _, name := range []string{"a", "b", "c"} {
		key := &garagev1beta1.GarageKey{ObjectMeta: inTeam(name)}
		key.Spec.ClusterRef.Name = name
		key.Status.AccessKeyID = "GK1"
		keys = append(keys, key)
	}

	report := Of(t.Context(), catalogOf(t, keys...), bucket)

	gomega.NewWithT(t).Expect(report.Entries).To(gomega.ConsistOf(gomega.HaveField("Name", "b")))
}
