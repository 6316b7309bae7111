// Package configgc lets go of configurations and tokens that nothing runs any more ("Additive node-local pools", Owned resources: the active
// revision, and those that are still referenced during a rollout).
//
// # What it promises
//
// A ConfigMap with a configuration goes when no Pod and no StatefulSet of the GarageCluster names it and it is not what is
// rendered now, and not while a rollout is wanted or under way; and so does a Secret with tokens of earlier. One that somebody else
// controls is left alone.
//
// # Why that holds
//
// The name of a ConfigMap or Secret tells its contents and it cannot change, so whoever needs one again makes it again. It is made
// before the StatefulSet names it, but then it is what is rendered now. Secrets are not listed: which there are is in the status, with
// that of now in the first write of a pass, and one that was made in a pass which ended before that goes with the GarageCluster. A crash, a stale cache or a second leader can delete one that
// nothing names, and nothing else: the deletion carries the UID and resourceVersion that were read.
package configgc
