package falsealarm

import (
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// A NATS server that is down while a client makes a stream keep more applies the old settings when it returns. It then
// really lacks messages, so the suspicion of exactly that stream and server is correct.

// An absence includes the time in which a server was down. It lasts from the last check that saw its old Pod running
// until the first that saw the next Pod ready.
type absence struct {
	server   string
	from, to time.Time
}

// A sighting is the last check that saw a server's Pod ready.
type sighting struct {
	uid string
	at  time.Time
}

// lateServers knows which servers have missed an edit.
type lateServers struct {
	seen     map[string]sighting
	absences []absence
	// explained has the IDs of the correct suspicions.
	explained []string
	// lacking has the streams of those suspicions, by server.
	lacking map[string][]string
}

// observe records the absences that the Pods show.
func (l *lateServers) observe(pods []corev1.Pod, now time.Time) {
	if l.seen == nil {
		l.seen = map[string]sighting{}
		l.lacking = map[string][]string{}
	}

	for _, pod := range pods {
		isReady := slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool {
			return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
		})
		if !isReady || pod.DeletionTimestamp != nil {
			continue
		}

		server := pod.Labels[natscluster.LabelServer]
		if last, isKnown := l.seen[server]; isKnown && last.uid != string(pod.UID) {
			l.absences = append(l.absences, absence{server: server, from: last.at, to: now})
		}
		l.seen[server] = sighting{uid: string(pod.UID), at: now}
	}
}

// hasMissed reports whether the server was absent at one of the times.
func (l *lateServers) hasMissed(server string, edits []time.Time, pods []corev1.Pod) bool {
	absences := lists.Filter(l.absences, func(a absence) bool { return a.server == server })
	last, isKnown := l.seen[server]
	hasOldPod := slices.ContainsFunc(pods, func(pod corev1.Pod) bool { return string(pod.UID) == last.uid })
	if isKnown && !hasOldPod { // the next Pod is not ready yet
		absences = append(absences, absence{from: last.at, to: time.Now()})
	}

	return slices.ContainsFunc(absences, func(a absence) bool {
		return slices.ContainsFunc(edits, func(at time.Time) bool { return !at.Before(a.from) && !at.After(a.to) })
	})
}

// explain records the suspicions in which every suspected server has missed an edit. log is that of the load generator.
func (l *lateServers) explain(suspected []natscluster.DamagedStream, log string, pods []corev1.Pod) {
	for _, d := range suspected {
		edits := editsThatKeepMore(log, d.Stream)
		isLate := func(server string) bool { return l.hasMissed(server, edits, pods) }
		lacksMessages := d.Reason == natscluster.ReasonMessagesMissing || d.Reason == natscluster.ReasonReplicasDiffer
		if !lacksMessages || d.Consumer != "" || len(d.Damaged) == 0 || !lists.All(d.Damaged, isLate) {
			continue
		}

		l.explained = append(l.explained, d.ID)
		for _, server := range d.Damaged {
			l.lacking[server] = append(l.lacking[server], d.Stream)
		}
	}
}

func (l *lateServers) isExplained(d natscluster.DamagedStream) bool {
	isLacking := func(server string) bool { return slices.Contains(l.lacking[server], d.Stream) }
	return slices.Contains(l.explained, d.ID) && lists.All(d.Damaged, isLacking)
}

var qualifiedStream = regexp.MustCompile(`/([\w$-]+)`)

// explainsResult reports whether a server's result Differs names only streams of which it has missed an edit.
func (l *lateServers) explainsResult(server, message string) bool {
	named := qualifiedStream.FindAllStringSubmatch(message, -1)
	isLacking := func(match []string) bool { return slices.Contains(l.lacking[server], match[1]) }
	return len(named) > 0 && lists.All(named, isLacking)
}

// noteLateServers updates j.late and j.Correct. It reads the log only if there is a new suspicion.
func (j *Judge) noteLateServers(ctx context.Context, suspected []natscluster.DamagedStream) error {
	var pods corev1.PodList
	isServer := client.HasLabels{natscluster.LabelServer, "statefulset.kubernetes.io/pod-name"}
	if err := j.Client.List(ctx, &pods, client.InNamespace(j.Cluster.GetNamespace()), isServer); err != nil {
		return err
	}
	j.late.observe(pods.Items, time.Now())

	if open := slices.DeleteFunc(slices.Clone(suspected), j.late.isExplained); len(open) > 0 {
		log, err := j.LoadLog(ctx)
		if err != nil {
			return err
		}
		j.late.explain(open, log, pods.Items)
	}
	j.Correct = lists.Filter(suspected, j.late.isExplained)
	return nil
}

var (
	// editLine matches an edit that the server has accepted, or may have.
	editLine = regexp.MustCompile(`(?m)^time=(\S+) level=INFO msg=(?:edit|"edit failed") stream=(\S+) what=(.*)$`)
	// limitChange matches the old and the new value of a limit.
	limitChange = regexp.MustCompile(`max_(?:age|msgs|bytes|msgs_per_subject): (-?\d*) -> (-?\d*)`)
	// keepingChange matches the other changes of a stream after which it deletes less.
	keepingChange = regexp.MustCompile(`discard: old -> new|retention: interest -> limits`)
	// interestChange matches the changes of a consumer after which it needs more messages.
	interestChange = regexp.MustCompile(`^"consumer \w+" how=(created|.*filter_subject)`)
	// startsWithInterest matches the load generator's streams that are created with Interest retention.
	startsWithInterest = regexp.MustCompile(`_(interest|unread)$`)
)

// editsThatKeepMore returns the times at which the log has such an edit of the stream.
func editsThatKeepMore(log, stream string) (times []time.Time) {
	hasInterest := startsWithInterest.MatchString(stream)
	for _, line := range editLine.FindAllStringSubmatch(log, -1) {
		at, err := time.Parse(time.RFC3339, line[1])
		change := line[3]
		isRefused := strings.Contains(change, "API error")
		if err != nil || line[2] != stream || isRefused {
			continue
		}

		switch {
		case strings.HasPrefix(change, "recreate"):
			hasInterest = startsWithInterest.MatchString(stream)
		case strings.HasPrefix(change, "retention"):
			hasInterest = strings.Contains(change, "-> interest")
		}
		raisesLimit := slices.ContainsFunc(limitChange.FindAllStringSubmatch(change, -1), isRaised)
		if raisesLimit || keepingChange.MatchString(change) || (hasInterest && interestChange.MatchString(change)) {
			times = append(times, at)
		}
	}
	return times
}

// isRaised reports whether a match of limitChange allows more. A value that is not positive means no limit.
func isRaised(match []string) bool {
	before, _ := strconv.ParseInt(match[1], 10, 64) // 0 if the setting is omitted
	after, _ := strconv.ParseInt(match[2], 10, 64)
	return before > 0 && (after <= 0 || after > before)
}
