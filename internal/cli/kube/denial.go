package kube

import "regexp"

// denial matches the API server's message for a request that RBAC denies. Its status has no field for the verb, and
// admission uses the same status code. Port forwarding and the NATS client keep only the text of the error.
var denial = regexp.MustCompile(
	`is forbidden: User "(?:[^"\\]|\\.)*" cannot (\w+) resource "([^"]+)" in API group "[^"]*"` +
		`(?: in the namespace "([^"]+)")?`)

// MissingPermission returns the RBAC permission for lack of which a request has failed, such as "list pods in namespace
// a". It returns "" for nil, and for any other error.
func MissingPermission(err error) string {
	if err == nil {
		return ""
	}
	match := denial.FindStringSubmatch(err.Error())
	if match == nil {
		return ""
	}

	scope := "in all namespaces"
	if namespace := match[3]; namespace != "" {
		scope = "in namespace " + namespace
	}
	return match[1] + " " + match[2] + " " + scope
}

// IsDenied reports whether RBAC has refused a request, as opposed to admission.
func IsDenied(err error) bool { return MissingPermission(err) != "" }
