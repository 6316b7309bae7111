//go:build integration

package crd

import (
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
)

// garageResource returns a builder for a kind whose minimal spec is base.
func garageResource(kind string, base fields) objectBuilder {
	return func(namespace, name string, changes fields) *unstructured.Unstructured {
		return changed(&unstructured.Unstructured{Object: map[string]any{
			"apiVersion": garagev1beta1.GroupVersion.String(), "kind": kind,
			"metadata": map[string]any{"namespace": namespace, "name": name},
		}}, and(base, changes))
	}
}

func TestGarageBucketValidation(t *testing.T) {
	bucket := garageResource("GarageBucket", fields{"clusterRef.name": "garage", "globalAlias": "photos"})
	rule := func(f fields) fields { return fields{"lifecycle.rules": []any{and(fields{"id": "a"}, f)}} }
	expectCreations(t, bucket, map[string]creation{
		"minimal":        {},
		"short name":     {changes: fields{"globalAlias": nil}, wantErr: "3 to 63 characters"},
		"reserved alias": {changes: fields{"globalAlias": "garage-rsv-1"}, wantErr: "reserved"},
		"size quota":     {changes: fields{"quotas.maxSize": "1Gi"}},
		"numeric quota":  {changes: fields{"quotas.maxSize": int64(1)}},
		"negative quota": {changes: fields{"quotas.maxSize": "-1Gi"}, wantErr: "must not be negative"},
		"no permission": {
			changes: fields{"keyPermissions": []any{fields{"keyRef": named("k"), "read": false}}},
			wantErr: "at least one",
		},
		"no action": {changes: rule(nil), wantErr: "a rule needs"},
		"midnight":  {changes: rule(fields{"expirationDate": "2030-01-01T00:00:00Z"})},
		"noon":      {changes: rule(fields{"expirationDate": "2030-01-01T12:00:00Z"}), wantErr: "expirationDate"},
		"days and date": {
			changes: rule(fields{"expirationDate": "2030-01-01T00:00:00Z", "expirationDays": 1}),
			wantErr: "exclusive",
		},
	})

	expectEdits(t, bucket, "bucket", map[string]edit{
		"alias":   {to: fields{"globalAlias": "pictures"}},
		"cluster": {from: nil, to: fields{"clusterRef.namespace": "other"}, wantErr: "clusterRef is immutable"},
	})
}

func TestGarageKeyValidation(t *testing.T) {
	key := garageResource("GarageKey", fields{"clusterRef.name": "garage"})
	imported := fields{"importKey.secretRef.name": "old"}
	expectCreations(t, key, map[string]creation{
		"minimal": {},
		"no bucket": {
			changes: fields{"bucketPermissions": []any{fields{"read": true}}},
			wantErr: "exactly one of bucketRef",
		},
		"half a key":     {changes: fields{"importKey.accessKeyId": "GK12345678"}, wantErr: "set either secretRef"},
		"rotated import": {changes: and(imported, fields{"rotation.revision": "1"}), wantErr: "cannot be rotated"},
		"expiry and never": {
			changes: fields{"expiresAt": "2030-01-01T00:00:00Z", "neverExpires": true},
			wantErr: "exclusive",
		},
		"token Secret": {
			changes: fields{"secretTemplate.type": "kubernetes.io/service-account-token"},
			wantErr: "Kubernetes token",
		},
		// One such object would stop the operator from listing the keys of all tenants.
		"time that Go cannot parse": {changes: fields{"expiresAt": "2030-01-01t00:00:00z"}, wantErr: "expiresAt"},
	})

	other := fields{"importKey.secretRef.name": "other"}
	expectEdits(t, key, "new", map[string]edit{
		"added import":     {to: imported},
		"corrected import": {from: other, to: imported},
		"removed import":   {from: imported},
	})
	expectEdits(t, key, "key", map[string]edit{
		"late import":         {to: imported, wantErr: "importKey is immutable"},
		"late change":         {from: other, to: imported, wantErr: "importKey is immutable"},
		"late removal":        {from: imported, wantErr: "importKey is immutable"},
		"other field":         {from: imported, to: and(imported, fields{"name": "new"})},
		"field of no imports": {to: fields{"name": "new"}},
	}, fields{"accessKeyId": "GK12345678"})
}

func TestGarageTokenAndGrantValidation(t *testing.T) {
	expectEdits(t, garageResource("GarageAdminToken", fields{"clusterRef.name": "garage"}), "token", map[string]edit{
		"endpoint key": {to: fields{"secretTemplate.endpointKey": "url"}},
		"Secret name": {
			from:    nil,
			to:      fields{"secretTemplate.name": "other"},
			wantErr: "secretTemplate.name is immutable",
		},
	})
	grant := garageResource("GarageReferenceGrant", fields{"to": []any{fields{"kind": "GarageCluster"}}})
	expectCreations(t, grant, map[string]creation{
		"namespace":    {changes: fields{"from": []any{fields{"kind": "GarageKey", "namespace": "a"}}}},
		"no namespace": {changes: fields{"from": []any{fields{"kind": "GarageKey"}}}, wantErr: "exactly one of namespace"},
	})
}

func TestGarageHandleValidation(t *testing.T) {
	handle := fields{
		"storage": nil, "connectTo.adminApiEndpoint": "https://garage:3903", "connectTo.adminTokenSecretRef.name": "t",
	}
	expectCreations(t, garage, map[string]creation{
		"no token": {
			changes: and(handle, fields{"connectTo.adminTokenSecretRef.name": nil}),
			wantErr: "set either clusterRef",
		},
		"edge without RPC secret": {changes: and(handle, fields{"gateway.replicas": 1}), wantErr: "need the RPC secret"},
		"edge with a public endpoint": {
			changes: and(handle, fields{
				"gateway.replicas": 1, "connectTo.rpcSecretRef.name": "r", "publicEndpoint.type": "LoadBalancer",
			}),
			wantErr: "set gateway.rpcPublicAddr instead",
		},
		"with storage": {
			changes: fields{"connectTo.clusterRef.name": "main"},
			wantErr: "exactly one of storage and connectTo",
		},
	})

	expectEdits(t, garage, "handle", map[string]edit{
		"endpoint": {from: handle, to: and(handle, fields{"connectTo.adminApiEndpoint": "http://other:3903"})},
		"to edge": {
			from:    handle,
			to:      and(handle, fields{"gateway.replicas": 1}),
			wantErr: "gateway cannot be added or removed",
		},
		"to storage": {from: handle, wantErr: "cannot switch"},
		"to handle":  {from: nil, to: handle, wantErr: "cannot switch"},
	})
}
