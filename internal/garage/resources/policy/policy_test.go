package policy

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
)

func TestAllows(t *testing.T) {
	const bucket, key = v1beta1.KindGarageBucket, v1beta1.KindGarageKey
	type grant = v1beta1.GarageReferenceGrant

	selecting := func(kind, team string) func(*grant, *Reference) {
		selector := &metav1.LabelSelector{MatchLabels: map[string]string{"team": team}}
		return func(g *grant, _ *Reference) {
			g.Spec.From[0] = v1beta1.GrantFrom{Kind: kind, NamespaceSelector: selector}
		}
	}

	const (
		unmanagedTarget = true
		managedTarget   = false
	)
	to := func(kind, name string, unmanaged bool) func(*grant, *Reference) {
		return func(g *grant, r *Reference) {
			g.Spec.To = []v1beta1.GrantTo{{Kind: kind, Name: name}}
			r.Unmanaged = unmanaged
		}
	}

	allBuckets := func(targets ...v1beta1.GrantTo) func(*grant, *Reference) {
		return func(g *grant, r *Reference) {
			g.Spec.To = targets
			r.ToKind = "GarageCluster"
			r.WithAllBuckets = true
		}
	}
	scoped := func(name string, scope v1beta1.BucketScope) v1beta1.GrantTo {
		return v1beta1.GrantTo{Kind: "GarageCluster", Name: name, BucketScope: scope}
	}

	errLabels := errors.New("labels are unknown")
	for name, c := range map[string]struct {
		change func(*grant, *Reference)
		want   bool
		err    error
	}{
		"default targets":        {change: func(*grant, *Reference) {}, want: true},
		"keys are no default":    {change: func(_ *grant, r *Reference) { r.ToKind = key }},
		"IDs are no default":     {change: func(_ *grant, r *Reference) { r.Unmanaged = true }},
		"other source namespace": {change: func(_ *grant, r *Reference) { r.FromNamespace = "b" }},
		"other source kind":      {change: func(_ *grant, r *Reference) { r.FromKind = bucket }},
		"grant from the source":  {change: func(g *grant, _ *Reference) { g.Namespace = "a" }},
		"deleted grant":          {change: func(g *grant, _ *Reference) { g.DeletionTimestamp = &metav1.Time{} }},
		"any name":               {change: to(bucket, "", managedTarget), want: true},
		"other name":             {change: to(bucket, "y", managedTarget)},
		"other kind":             {change: to(key, "x", managedTarget)},
		"named ID":               {change: to(bucket, "x", unmanagedTarget), want: true},
		"unnamed ID":             {change: to(bucket, "", unmanagedTarget)},
		"scope of no targets":    {change: allBuckets()},
		"default scope":          {change: allBuckets(scoped("x", ""))},
		"scope Referenced":       {change: allBuckets(scoped("x", "Referenced"))},
		"scope Cluster":          {change: allBuckets(scoped("x", "Cluster")), want: true},
		"scope of other cluster": {change: allBuckets(scoped("x", ""), scoped("y", "Cluster"))},
		"matching selector":      {change: selecting(key, "red"), want: true},
		"other labels":           {change: selecting(key, "blue")},
		"selector of other kind": {change: selecting(bucket, "red")},
		"invalid selector":       {change: selecting(key, "not valid")},
		"unknown labels":         {change: selecting(key, "red"), err: errLabels},
		"unknown is no mismatch": {change: selecting(key, "blue"), err: errLabels},
		"second source matches": {want: true, change: func(g *grant, r *Reference) {
			r.FromNamespace = "b"
			g.Spec.From = append(g.Spec.From, v1beta1.GrantFrom{Kind: key, NamespaceSelector: &metav1.LabelSelector{}})
		}},
	} {
		g := &grant{ObjectMeta: metav1.ObjectMeta{Namespace: "storage"}}
		g.Spec.From = []v1beta1.GrantFrom{{Kind: key, Namespace: "a"}}
		ref := Reference{FromKind: key, FromNamespace: "a", ToKind: bucket, ToNamespace: "storage", ToName: "x"}
		c.change(g, &ref)

		got, err := Allows(g, ref, func() (labels.Set, error) { return labels.Set{"team": "red"}, c.err })
		if got != c.want || !errors.Is(err, c.err) {
			t.Errorf("%s: got %t, %v", name, got, err)
		}
	}
}

// parseAccess parses entries such as "bucket:rw:alias".
func parseAccess(text string) (entries []v1beta1.BucketAccess) {
	for entry := range strings.FieldsSeq(text) {
		parts := strings.Split(entry, ":")
		has := func(letter string) bool { return strings.Contains(parts[1], letter) }
		entries = append(entries, v1beta1.BucketAccess{
			BucketID: parts[0], Permissions: v1beta1.Permissions{Read: has("r"), Write: has("w"), Owner: has("o")},
			LocalAliases: append([]string(nil), parts[2:]...),
		})
	}
	return entries
}

func TestWithout(t *testing.T) {
	for _, c := range []struct{ has, drop, want string }{
		{has: "a:rwo", drop: "a:rwo", want: ""},
		{has: "a:rwo", drop: "a:r", want: "a:wo"},
		{has: "a:rwo", drop: "a:wo", want: "a:r"},
		{has: "a:w", want: "a:w"},
		{has: "a:r", drop: "a:w b:r", want: "a:r"},
		{has: "b:r a:o a:w a:r a::x", want: "a:rwo:x b:r"},
		{has: "a:r:z:x a::y:x", drop: "a:r:y", want: "a::x:z"},
	} {
		got := AccessOf(parseAccess(c.has)...).Without(AccessOf(parseAccess(c.drop)...)).List()
		if want := parseAccess(c.want); !reflect.DeepEqual(got, want) {
			t.Errorf("%q without %q = %+v, want %q", c.has, c.drop, got, c.want)
		}
	}
}

func TestDeletesBucket(t *testing.T) {
	bucket := func(id string, policy v1beta1.ResourceDeletionPolicy, deleted *metav1.Time) (b v1beta1.GarageBucket) {
		b.Status.BucketID = id
		b.Spec.DeletionPolicy = policy
		b.DeletionTimestamp = deleted
		return b
	}

	now := &metav1.Time{}
	doomed := bucket("1", v1beta1.DeletionDelete, now)
	for name, c := range map[string]struct {
		bucket, other v1beta1.GarageBucket
		want          bool
	}{
		"all agree":             {bucket: doomed, other: doomed, want: true},
		"retained":              {bucket: bucket("1", v1beta1.DeletionRetain, now), other: doomed, want: false},
		"no policy":             {bucket: bucket("1", "", now), other: doomed, want: false},
		"not deleted":           {bucket: bucket("1", v1beta1.DeletionDelete, nil), other: doomed, want: false},
		"never adopted":         {bucket: bucket("", v1beta1.DeletionDelete, now), other: doomed, want: false},
		"other manager stays":   {bucket: doomed, other: bucket("1", v1beta1.DeletionDelete, nil), want: false},
		"other manager retains": {bucket: doomed, other: bucket("1", v1beta1.DeletionRetain, now), want: false},
	} {
		if got := DeletesBucket(&c.bucket, []v1beta1.GarageBucket{c.other}); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestWasNeverWritable(t *testing.T) {
	fresh := v1beta1.GarageBucket{ObjectMeta: metav1.ObjectMeta{UID: "12345678-9"}}
	fresh.Status = v1beta1.GarageBucketStatus{BucketID: "1", OwnerUID: marker.Holder(&fresh), NeverWritable: new(true)}
	countedEmpty := fresh
	countedEmpty.Status.NeverWritable = nil
	countedEmpty.Status.QuotaUsage = &v1beta1.QuotaUsage{ObjectCount: new(int64(0))}
	restored := fresh
	restored.UID = "87654321-9"

	for name, c := range map[string]struct {
		bucket  v1beta1.GarageBucket
		granted v1beta1.Permissions
		want    bool
	}{
		"only a reader":     {bucket: fresh, granted: v1beta1.Permissions{Read: true}, want: true},
		"a new writer":      {bucket: fresh, granted: v1beta1.Permissions{Write: true}},
		"a count of zero":   {bucket: countedEmpty},
		"a restored status": {bucket: restored},
	} {
		access := Access{}
		access.Add("1", c.granted)
		keys := []v1beta1.GarageKey{{Status: v1beta1.GarageKeyStatus{ManagedGrants: access.List()}}}

		if got := WasNeverWritable(&c.bucket, keys); got != c.want {
			t.Errorf("%s: WasNeverWritable = %t, want %t", name, got, c.want)
		}
	}
}

func TestOverlapEnd(t *testing.T) {
	at := func(seconds int64) *metav1.Time { return new(metav1.Unix(seconds, 0)) }
	replaced := &v1beta1.PreviousKey{ReplacedAt: at(100)}
	for name, c := range map[string]struct {
		previous     *v1beta1.PreviousKey
		overlap      common.WholeDuration
		expiry, want *metav1.Time
	}{
		"no rotation":        {},
		"Secret not written": {previous: &v1beta1.PreviousKey{}, overlap: "0s"},
		"default":            {previous: replaced, want: at(3700)},
		"no overlap":         {previous: replaced, overlap: "0s", want: at(100)},
		"earlier expiry":     {previous: replaced, expiry: at(200), want: at(200)},
		"later expiry":       {previous: replaced, expiry: at(9000), want: at(3700)},
	} {
		var key v1beta1.GarageKey
		key.Status.PreviousKey = c.previous
		key.Spec.Rotation.Overlap = c.overlap
		key.Spec.ExpiresAt = c.expiry
		if end, ok := OverlapEnd(&key); ok != (c.want != nil) || ok && !end.Equal(c.want.Time) {
			t.Errorf("%s: got %s, %t", name, end, ok)
		}
	}
}
