//go:build linux && e2e

package chaos

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/support/harm"
)

const (
	// reactionTime passes before the user tries the first remedy of a wait.
	reactionTime = 30 * time.Second
	// hesitation passes before each further remedy, and before one that can discard data.
	hesitation = 2 * time.Minute
	// giveUpAfter ends the run if no wait has begun or ended for this long, although one needs the user.
	giveUpAfter = 12 * time.Minute
	// longestWait does the same if none needs the user. The clusters have only megabytes of data.
	longestWait = 45 * time.Minute
	// silentLimit does the same if the status has no wait. A catch-up, or verifying a node, takes twelve minutes.
	silentLimit = 20 * time.Minute
)

// A resource has the fields that all kinds share.
type resource struct {
	metav1.ObjectMeta `json:"metadata"`
	Status            struct {
		Conditions   []metav1.Condition        `json:"conditions"`
		Waits        common.Waits              `json:"waits"`
		Verification common.VerificationStatus `json:"verification"`
	} `json:"status"`

	ref       string
	isCluster bool
}

func (r *run) resources() (all []resource) {
	for i, kind := range r.kinds {
		list, _ := kind.DeepCopyObject().(client.ObjectList)
		r.Must(r.Client.List(r.Context(), list, client.InNamespace(r.Namespace)))
		gvk, err := r.Client.GroupVersionKindFor(list)
		r.Must(err)
		text, err := json.Marshal(list)
		r.Must(err)
		var decoded struct {
			Items []resource `json:"items"`
		}
		r.Must(json.Unmarshal(text, &decoded))
		for _, item := range decoded.Items {
			item.ref = strings.ToLower(strings.TrimSuffix(gvk.Kind, "List")) + "/" + item.Name
			item.isCluster = i == 0
			all = append(all, item)
		}
	}
	return all
}

// problems lists how the namespace differs from a healthy one with the last spec. It does not rely on the status alone.
func (r *run) problems(resources []resource) (problems []string) {
	for _, one := range resources {
		problems = append(problems, r.problemsOf(one)...)
	}
	if r.syncErr != nil {
		problems = append(problems, r.syncErr.Error())
	}
	for _, operator := range r.operators() {
		if operator.Status.AvailableReplicas == 0 {
			problems = append(problems, operator.Name+" is not running")
		}
	}

	pods, err := r.servers(r.Context())
	r.Must(err)
	if len(pods) != r.spec.Replicas {
		problems = append(problems, fmt.Sprintf("%d servers exist, want %d", len(pods), r.spec.Replicas))
	}

	for _, pod := range pods {
		if !framework.PodReady(&pod) || pod.Annotations["example.com/revision"] != fmt.Sprint(r.spec.Revision) {
			problems = append(problems, pod.Name+" is not ready on the last revision")
		}
		if slices.ContainsFunc(r.pvcsOf(&pod), func(uid types.UID) bool { return r.replaced[uid] != "" }) {
			problems = append(problems, pod.Name+" is not replaced")
		}
		if r.predatesReinstall(pod) {
			problems = append(problems, pod.Name+" has not started on its reinstalled node")
		}
	}
	return problems
}

func (r *run) problemsOf(one resource) (problems []string) {
	required := []string{"Ready"}
	if one.isCluster {
		required = append(required, r.conditions...)
	}

	for _, kind := range required {
		c := meta.FindStatusCondition(one.Status.Conditions, kind)
		if c == nil || c.Status != metav1.ConditionTrue || c.ObservedGeneration != one.Generation {
			problems = append(problems, fmt.Sprintf("%s is not %s: %v", one.ref, kind, c))
		}
	}

	if one.DeletionTimestamp != nil {
		problems = append(problems, one.ref+" is being deleted")
	}
	for _, w := range one.Status.Waits {
		problems = append(problems, fmt.Sprintf("%s waits: %+v", one.ref, w))
	}
	return problems
}

type waitKey struct {
	ref, operation, step, gate, members string
	needsUser                           bool
}

type openWait struct {
	common.Wait
	seenAt, triedAt time.Time
	tries           int
	hasFailedRun    bool
	// hasRefused is true once the user has refused a loss.
	hasRefused bool
	end        func()
}

// trackWaits records the waits that have begun or ended. The next member's verification also counts as a change.
func (r *run) trackWaits(resources []resource) {
	ended := maps.Clone(r.waits)
	for _, one := range resources {
		if current := one.Status.Verification.Current; current != nil && current.Member != r.verifying {
			r.verifying = current.Member
			r.waitsChangedAt = time.Now()
		}
		for _, w := range one.Status.Waits {
			key := waitKey{
				ref:       one.ref,
				operation: w.Operation,
				step:      w.Step,
				gate:      w.Gate,
				members:   strings.Join(w.Members, ","),
				needsUser: w.NeedsUser,
			}

			if r.isPremature(key, w) {
				key.needsUser = false
				w.NeedsUser = false
			}
			delete(ended, key)

			if r.waits[key] == nil {
				group := Waiting
				row := w.Operation
				if w.NeedsUser {
					group = NeedsUser
					row = w.Gate
				}
				detail := fmt.Sprintf("%s %s: %s", one.ref, strings.TrimSpace(w.Step+" "+w.Gate), w.Cause)
				r.waitsChangedAt = time.Now()
				r.waits[key] = &openWait{seenAt: time.Now(), end: r.history.Begin(group, row, detail)}
			}

			r.waits[key].Wait = w
		}
	}

	for key, w := range ended {
		w.end()
		r.waitsChangedAt = time.Now()
		delete(r.waits, key)
	}
}

// isPremature reports whether a wait needs the user only because the operator's clock is accelerated. Pods and most of
// Garage's timers are not, so such a wait gets the time until its deadline in real minutes, up to ten. A known
// delay adds another ten.
func (r *run) isPremature(key waitKey, w common.Wait) bool {
	patience := wait.Standstill
	if w.Deadline != nil {
		patience = min(patience, w.Deadline.Sub(w.Since.Time))
	}
	if w.Progress != nil && w.Progress.Timer != nil { // Garage offloads multipart uploads only every ten minutes
		patience += wait.Standstill
	}
	if !*shortDelay || !w.NeedsUser || patience == 0 || r.waits[key] != nil {
		return false
	}

	key.needsUser = false
	return r.waits[key] == nil || time.Since(r.waits[key].seenAt) < patience
}

func (r *run) isRunning(operation string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(r.waits)), func(key waitKey) bool {
		return key.operation == operation
	})
}

// isLeaving reports whether a scale-down or a replacement is at the member, which they stop once it has no data.
func (r *run) isLeaving(member string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(r.waits)), func(key waitKey) bool {
		return key.step == member && slices.Contains([]string{"Scaling", "Replacement"}, key.operation)
	})
}

// deadEnd returns an error if waiting longer is pointless.
func (r *run) deadEnd() error {
	unchangedFor := min(time.Since(r.calmSince), time.Since(r.waitsChangedAt))
	needsUser := ""
	for key := range r.waits {
		if key.needsUser {
			needsUser = key.gate
		}
	}

	switch {
	case needsUser != "" && unchangedFor > giveUpAfter:
		return fmt.Errorf("no remedy ends the wait for %s", needsUser)
	case len(r.waits) == 0 && unchangedFor > silentLimit:
		return errors.New("the status has no wait")
	case unchangedFor > longestWait:
		return errors.New("no wait ends, although none needs the user")
	}
	return nil
}

// followRemedies runs at most one command. It tries those of a wait in their order, for as long as the wait lasts.
func (r *run) followRemedies() {
	oldestFirst := func(a, b *openWait) int { return a.seenAt.Compare(b.seenAt) }
	for _, w := range slices.SortedFunc(maps.Values(r.waits), oldestFirst) {
		if !w.NeedsUser || min(time.Since(w.seenAt), time.Since(r.calmSince)) <= reactionTime {
			continue
		}
		if r.single != "" && !w.hasFailedRun {
			w.hasFailedRun = true
			r.Errorf("a single %s needs the user despite the policy: %s", r.single, wait.Message(common.Waits{w.Wait}))
		}

		remedies := r.harm.Remedies(w.Wait)
		if len(remedies) == 0 {
			continue
		}

		remedy := remedies[w.tries%len(remedies)]
		hesitates := harm.AcceptsLoss(remedy) || w.tries > 0
		if !hesitates || time.Since(cmp.Or(w.triedAt, w.seenAt)) > hesitation {
			r.try(w, remedy)
			w.tries = w.tries + 1
			w.triedAt = time.Now()
			return
		}
	}
}

// try runs a remedy, or fails the run if the status or the plugin announces a loss that the test has not caused.
func (r *run) try(w *openWait, remedy common.Remedy) {
	refusal := r.harm.CheckRemedy(w.Wait, remedy)
	if refusal == nil {
		r.history.Begin(Remedy, w.Gate, remedy.Description+": "+strings.Join(remedy.Command, " "))()
		refusal = r.execute(w.Wait, remedy)
	}

	if refusal != nil && !w.hasRefused {
		w.hasRefused = true
		r.history.Printf("the user refuses %s: %v", strings.Join(remedy.Command, " "), refusal)
		r.Errorf("the wait for %s asks for an unexpected loss: %v", w.Gate, refusal)
	}
}

var acceptLoss = regexp.MustCompile(`--accept-loss \S+`)

// execute runs the command of a remedy. It returns an error only if the user refuses the plugin's prompt.
func (r *run) execute(w common.Wait, remedy common.Remedy) (refusal error) {
	ctx, cancel := context.WithTimeout(r.Context(), 2*time.Minute)
	defer cancel()
	if remedy.Command[1] != "holdfast" {
		_, err := r.Kubectl(ctx, remedy.Command[1:]...)
		r.noteRefusal(err)
		return nil
	}

	// Without an answer, the plugin only shows its prompt. Each further attempt gives the consent that it has asked for.
	const attempts = 3
	args := slices.Concat(remedy.Command[2:], []string{"--wait=false"})
	for range attempts {
		output, err := r.plugin(ctx, args...).CombinedOutput()
		if refusal := r.harm.CheckPrompt(w, remedy, string(output)); refusal != nil || err == nil {
			return refusal
		}

		switch flag := acceptLoss.FindString(string(output)); {
		case strings.Contains(string(output), "in a script, use --yes"):
			args = append(args, "--yes")
		case flag != "":
			args = append(args, strings.Fields(flag)...)
		default:
			r.noteRefusal(fmt.Errorf("%w: %s", err, output))
			return nil
		}
	}
	return nil
}
