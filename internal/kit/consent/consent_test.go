package consent

import (
	"strings"
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	clientevents "k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func TestAWaitReportsEveryValueThatGivesNoConsent(t *testing.T) {
	g := gomega.NewWithT(t)
	offer := func(annotations map[string]string) Consent {
		return Consent{On: Object("Pod", "ns", "p", annotations), Key: "key", Token: "a", Options: []string{",safe"}}
	}
	describe := func(cause string, c Consent) string {
		return wait.Describe(wait.Gate{Name: "Accepted"}.Closed(cause).With(c.Remedy("Accept"), c.Remedy("Or accept")))
	}

	for _, annotations := range []map[string]string{nil, {"key": "a"}, {"key": "a,safe"}} {
		g.Expect(offer(annotations).Given()).To(gomega.Equal(annotations != nil))
		g.Expect(describe("Blocked.", offer(annotations))).To(gomega.HavePrefix("Blocked. Accept:"))
	}

	for _, value := range []string{"", "no", "false", "true", "ab", "a,", "a,save", "safe,a", ",safe", "a,safe,safe"} {
		c := offer(map[string]string{"key": value})
		report := `; the value "` + value + `" of key has no effect here. Accept:`
		g.Expect(c.Given()).To(gomega.BeFalse(), value)
		g.Expect(describe("Blocked.", c)).To(gomega.HavePrefix("Blocked" + report))
		g.Expect(describe(strings.Repeat("long ", 1000), c)).To(gomega.ContainSubstring(report))
	}
}

func TestOnlyTheTokenGivesConsent(t *testing.T) {
	for _, tc := range []struct {
		token, value string
		list, want   bool
	}{
		{token: "a", value: "a", list: false, want: true},
		{token: "a", value: "true", list: false, want: false},
		{token: "a", value: "a,b", list: false, want: false},
		{token: "", list: false, want: false},
		{token: True, value: "false", list: false, want: false},
		{token: "false", value: "false", list: false, want: false},
		{token: "False", value: "False", list: true, want: false},
		{token: "a,b", value: "b, c,a", list: true, want: true},
		{token: "a,b", value: "a", list: true, want: false},
		{token: "", value: "a,", list: true, want: false},
	} {
		annotations := map[string]string{"key": tc.value}
		c := Consent{On: Object("Pod", "ns", "p", annotations), Key: "key", Token: tc.token, List: tc.list}
		if c.Given() != tc.want {
			t.Errorf("%+v: Given() = %v", tc, c.Given())
		}

		command := c.Remedy("Consent").Command
		annotations["key"] = strings.TrimPrefix(command[len(command)-1], "key=")
		if c.Given() != (tc.token != "") {
			t.Errorf("%+v: after %v, Given() = %v", tc, command, c.Given())
		}
	}
}

func TestConsentIsSpentOnce(t *testing.T) {
	g := gomega.NewWithT(t)
	api := fake.NewFakeClient()
	sent := clientevents.NewFakeRecorder(5)
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "p", Annotations: map[string]string{"key": "a"}}}
	g.Expect(api.Create(t.Context(), pod)).To(gomega.Succeed())
	c := Consent{On: pod, Key: "key", Token: "a", Loss: loss.Loss{loss.Whole("PVC", "a")}}
	stale := c
	stale.On = pod.DeepCopy()

	g.Expect(c.Spend(t.Context(), api, events.Recorder{Events: sent})).To(gomega.Succeed())
	g.Expect(c.Given()).To(gomega.BeFalse())
	g.Expect(stale.Spend(t.Context(), api, events.Recorder{Events: sent})).To(gomega.Satisfy(apierrors.IsConflict))
	g.Expect(sent.Events).To(gomega.HaveLen(1))
	g.Expect(<-sent.Events).To(gomega.ContainSubstring("Discarding PVC a"))
}

func TestSpendRemovesSeveralAnnotationsInOneWrite(t *testing.T) {
	g := gomega.NewWithT(t)
	pod := &corev1.Pod{}
	pod.Name = "pod"
	pod.Annotations = map[string]string{"a": "1", "b": "2", "c": "3"}
	api := fake.NewClientBuilder().Build()
	g.Expect(api.Create(t.Context(), pod)).To(gomega.Succeed())
	stale := pod.DeepCopy()
	stored := &corev1.Pod{}
	g.Expect(Spend(t.Context(), api, pod, "a", "c", "absent")).To(gomega.Succeed())

	g.Expect(Spend(t.Context(), api, pod, "a")).To(gomega.Succeed())
	g.Expect(Spend(t.Context(), api, stale, "b")).To(gomega.Satisfy(apierrors.IsConflict))
	g.Expect(stale.Annotations).To(gomega.HaveLen(3))

	g.Expect(api.Get(t.Context(), client.ObjectKeyFromObject(pod), stored)).To(gomega.Succeed())
	for _, one := range []*corev1.Pod{pod, stored} {
		g.Expect(one.Annotations).To(gomega.Equal(map[string]string{"b": "2"}))
		g.Expect(one.ResourceVersion).To(gomega.Equal("2"))
	}
}
