package pods

import (
	"regexp"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

// The API server's wording for the refusals that name no container. An event has no other trace of their details.
var (
	quotaRefusal = regexp.MustCompile(`exceeded quota: \S+, requested: (\S+), used: (\S+), limited: (\S+)`)
	limitRefusal = regexp.MustCompile(`(\S+) usage per Container is \S+, but (limit|request) is ([\w.]+)`)
)

// vagueRefusal matches a policy's refusal that may concern any container.
var vagueRefusal = regexp.MustCompile(`(?i)containers/|image`)

// IsRefusedFor reports whether a result of CreateFailure shows that the container may keep its Pod from being admitted:
// the refusal names the container or concerns some image, a LimitRange rejects its resources, or the Pod would fit a
// ResourceQuota without it.
func IsRefusedFor(failure string, container corev1.Container) bool {
	if container.Name == "" {
		return false
	}
	if quota := quotaRefusal.FindStringSubmatch(failure); quota != nil {
		return fitsWithout(container, parseAmounts(quota[1]), parseAmounts(quota[2]), parseAmounts(quota[3]))
	}

	limits := limitRefusal.FindAllStringSubmatch(failure, -1)
	for _, limit := range limits {
		own := amountOf(container, limit[2]+"s."+limit[1])
		if rejected, err := resource.ParseQuantity(limit[3]); err == nil && own.Equal(rejected) {
			return true
		}
	}
	isNamed := strings.Contains(failure, container.Name) || strings.Contains(failure, container.Image)
	isVague := vagueRefusal.MatchString(failure) || len(failure) >= maxQuoteBytes-1 // its end was cut off
	return isNamed || len(limits) == 0 && isVague
}

func fitsWithout(container corev1.Container, requested, used, limited map[string]resource.Quantity) bool {
	for name, total := range requested {
		total.Add(used[name])
		total.Sub(amountOf(container, name))
		if total.Cmp(limited[name]) > 0 {
			return false
		}
	}
	return len(requested) > 0
}

// amountOf returns what the container counts towards an entry of a ResourceQuota, such as limits.cpu.
func amountOf(container corev1.Container, entry string) resource.Quantity {
	if name, isLimit := strings.CutPrefix(entry, "limits."); isLimit {
		return container.Resources.Limits[corev1.ResourceName(name)]
	}
	return container.Resources.Requests[corev1.ResourceName(strings.TrimPrefix(entry, "requests."))]
}

// parseAmounts reads a list such as "limits.cpu=2,pods=1".
func parseAmounts(list string) map[string]resource.Quantity {
	amounts := map[string]resource.Quantity{}
	for entry := range strings.SplitSeq(list, ",") {
		name, text, _ := strings.Cut(entry, "=")
		if amount, err := resource.ParseQuantity(text); err == nil {
			amounts[name] = amount
		}
	}
	return amounts
}
