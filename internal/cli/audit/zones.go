package audit

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/redundancy"
)

func (c cluster) zones(ctx context.Context) (string, error) {
	problem, err := c.zonesByLabel(ctx, corev1.LabelTopologyZone)
	hasOwnLabel := c.zoneLabel != "" && c.zoneLabel != corev1.LabelTopologyZone
	if problem != "" || err != nil || !hasOwnLabel {
		return problem, err
	}
	return c.zonesByLabel(ctx, c.zoneLabel)
}

func (c cluster) zonesByLabel(ctx context.Context, label string) (string, error) {
	zoneOf, err := c.zonesByNode(ctx, label)
	zones := lists.Unique(slices.Collect(maps.Values(zoneOf)))
	if err != nil || len(zones) <= 1 {
		return "", err
	}

	if _, err := c.scheduledPods(); err != nil {
		return "", err
	}
	groups, err := c.groups(ctx)
	if err != nil {
		return "", err
	}
	if unknown := lists.Find(groups, func(g redundancy.Group) bool { return g.Unknown != "" }); unknown != nil {
		return "", errors.New(unknown.Unknown)
	}

	var problems []string
	for _, zone := range zones {
		if stopped := stoppedWithout(zone, groups, zoneOf); len(stopped) > 0 {
			problems = append(problems, affecting("The loss of zone "+zone+" can cost these their quorum", stopped))
		}
	}
	return strings.Join(problems, " "), nil
}

// stoppedWithout returns the names of the groups that need the zone for a quorum, even if all members are healthy. It
// omits those with too few replicas for any placement, which other checks report.
func stoppedWithout(zone string, groups []redundancy.Group, zoneOf map[string]string) []string {
	var stopped []string
	for _, group := range groups {
		// A zone fails like one large Node. Member.Zone remains the zone that the servers know.
		group.Members = lists.Map(group.Members, func(m redundancy.Member) redundancy.Member {
			return redundancy.Member{Node: zoneOf[m.Node], Zone: m.Zone}
		})
		if group.Replicas >= minReplicas && !group.KeepsQuorum(zone) {
			stopped = append(stopped, group.Name)
		}
	}
	return stopped
}

// zonesByNode returns the zone of each Node that has one.
func (c cluster) zonesByNode(ctx context.Context, label string) (map[string]string, error) {
	nodes := &metav1.PartialObjectMetadataList{}
	nodes.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("NodeList"))
	err := c.session.List(ctx, nodes)

	zoneOf := map[string]string{}
	for _, node := range nodes.Items {
		if zone := node.Labels[label]; zone != "" {
			zoneOf[node.Name] = zone
		}
	}
	return zoneOf, err
}

// scheduledPods returns the members' Pods. It is an error if one has no Node.
func (c cluster) scheduledPods() ([]*corev1.Pod, error) {
	pods, err := c.pods()
	for _, pod := range pods {
		if pod.Spec.NodeName == "" {
			return nil, errors.New(pod.Name + " is not scheduled")
		}
	}
	return pods, err
}
