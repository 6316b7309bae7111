package main

import (
	"regexp"
	"slices"
	"strings"
)

// This file makes the CRDs refuse values that the operators copy into a Service, route, policy or Pod, and that the API
// server would refuse there. Markers cannot reach into Kubernetes' own types, or into the values of a map.
//
// These are no CEL rules, because older API servers evaluate those on every write of the status. A stored object that
// breaks one could then no longer be reported on.

const (
	octet   = `(25[0-5]|2[0-4]\d|[01]?\d?\d)`
	ipv4    = `(` + octet + `\.){3}` + octet
	hextet  = `[0-9A-Fa-f]{1,4}`
	hextets = `(` + hextet + `(:` + hextet + `){0,6})?`
	ipv6    = `(` + hextet + `(:` + hextet + `){7}|` + hextets + `::` + hextets + `|[0-9A-Fa-f:]+:\d+(\.\d+){3})`
	cidr    = `(` + ipv4 + `/(3[0-2]|[0-2]?[0-9])|` + ipv6 + `/(12[0-8]|1[01][0-9]|0?[0-9]?[0-9]))`

	dnsLabel     = `[a-z0-9]([-a-z0-9]*[a-z0-9])?`
	dnsName      = dnsLabel + `(\.` + dnsLabel + `)*`
	labelName    = `([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9]`
	qualifiedKey = `(` + dnsName + `/)?` + labelName
)

// policyPeer matches the path of a NetworkPolicy peer in a NatsCluster.
const policyPeer = `\.(clientsFrom|from)\[\]`

// copiedValues has the keyword for each field below spec, by the end of its path. In a path, [] stands for the items
// of a list and {} for the values of a map.
var copiedValues = []struct {
	path    *regexp.Regexp
	keyword string
}{
	{pathEnd(`\.loadBalancerSourceRanges\[\]`), pattern(` *` + cidr + ` *`)}, // a Service allows the spaces
	{pathEnd(`\.loadBalancerClass`), pattern(`(` + qualifiedKey + `)?`)},
	{pathEnd(policyPeer), "minProperties: 1"},
	{pathEnd(policyPeer + `\.ipBlock\.(cidr|except\[\])`), pattern(cidr)},
	{pathEnd(policyPeer + `.*\.matchExpressions\[\]\.key`), pattern(qualifiedKey)},
	{pathEnd(policyPeer + `.*\.matchExpressions\[\]\.operator`), "enum: [In, NotIn, Exists, DoesNotExist]"},
	{pathEnd(policyPeer + `.*\.(matchLabels\{\}|values\[\])`), pattern(`(` + labelName + `)?`)},
	// The next two check only the characters, because the GarageCluster's schema has them often and must stay small.
	{pathEnd(`\.(labels|podLabels|nodeSelector)\{\}`), pattern(`[-\w.]{0,63}`)},
	{pathEnd(`\.(ingressClass|tlsSecret|priorityClass|parentRefs\[\]\.section)Name`), pattern(`[-a-z\d.]+`)},
	{pathEnd(`\.parentRefs\[\]\.namespace`), pattern(dnsLabel)},
	{pathEnd(`\.tolerations\[\]\.effect`), `enum: ["", NoSchedule, PreferNoSchedule, NoExecute]`},
	{pathEnd(`\.topologySpreadConstraints\[\]\.whenUnsatisfiable`), "enum: [DoNotSchedule, ScheduleAnyway]"},
	{pathEnd(`\.logging\.journald`), "enum: [false]"}, // Garage would find no journal, and exit
}

// copyingKinds has the ends of the names of the CRD files to which copiedValues applies.
var copyingKinds = []string{"_natsclusters.yaml", "_garageclusters.yaml", "_garagenodes.yaml", "_garagebuckets.yaml"}

func pathEnd(end string) *regexp.Regexp { return regexp.MustCompile(`^\.spec\b.*` + end + `$`) }

func pattern(whole string) string { return "pattern: ^(" + whole + ")$" }

// withCopiedValues adds the keywords of copiedValues to a CRD. It relies on controller-gen's indentation.
func withCopiedValues(file, crd string) string {
	if !slices.ContainsFunc(copyingKinds, func(end string) bool { return strings.HasSuffix(file, end) }) {
		return crd
	}

	var out strings.Builder
	var keys []string // the keys above the line, by half of their indentation
	for line := range strings.Lines(crd) {
		out.WriteString(line)
		text := strings.TrimLeft(line, " ")
		depth := (len(line) - len(text)) / 2
		if text == "\n" {
			continue
		}
		keys = append(keys, make([]string, depth)...)[:depth]
		keys = append(keys, strings.TrimSuffix(text, ":\n"))

		path, isSchema := fieldPath(keys)
		for _, value := range copiedValues {
			if isSchema && strings.HasSuffix(text, ":\n") && value.path.MatchString(path) {
				out.WriteString(strings.Repeat("  ", depth+1) + value.keyword + "\n")
			}
		}
	}
	return out.String()
}

// fieldPath returns the path of the field whose schema is below the keys, and whether they lead to a schema.
func fieldPath(keys []string) (path string, isSchema bool) {
	root := slices.Index(keys, "openAPIV3Schema")
	for i := root + 1; root >= 0 && i < len(keys); i++ {
		switch {
		case keys[i] == "items":
			path += "[]"
		case keys[i] == "additionalProperties":
			path += "{}"
		case keys[i] == "properties" && i+1 < len(keys):
			i++
			path += "." + keys[i]
		default:
			return "", false
		}
	}
	return path, root >= 0
}
