package policy

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestDataIsFormerOnlyIfItsNamespaceEndedWithoutAGrant(t *testing.T) {
	first := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{UID: "first", CreationTimestamp: metav1.Unix(100, 0)}}
	second := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{UID: "second", CreationTimestamp: metav1.Unix(300, 0)}}
	type seen struct {
		namespace  *corev1.Namespace
		isAdmitted bool
	}

	for name, c := range map[string]struct {
		history  []seen
		isFormer bool
	}{
		"the grant returns":           {history: []seen{{first, false}, {first, true}}},
		"the grant remains":           {history: []seen{{nil, true}, {second, true}}},
		"the label comes later":       {history: []seen{{nil, true}, {second, false}, {second, true}}},
		"an accident after a return":  {history: []seen{{first, false}, {first, true}, {nil, true}, {second, true}}},
		"the team is removed":         {history: []seen{{first, false}, {second, true}}, isFormer: true},
		"the namespace is gone first": {history: []seen{{nil, false}, {second, true}}, isFormer: true},
		"the new grant comes first":   {history: []seen{{first, false}, {nil, true}, {second, true}}, isFormer: true},
		"the new grant comes later":   {history: []seen{{first, false}, {second, false}, {second, true}}, isFormer: true},
	} {
		var tenancy Tenancy
		for _, step := range c.history {
			tenancy = tenancy.Next(step.namespace, step.isAdmitted)
		}

		if got := tenancy.IsFormer(time.Unix(200, 0)); got != c.isFormer {
			t.Errorf("%s: IsFormer = %t, want %t", name, got, c.isFormer)
		}
		if tenancy.IsFormer(second.CreationTimestamp.Time) {
			t.Errorf("%s: the data of the second namespace is former", name)
		}
	}
}
