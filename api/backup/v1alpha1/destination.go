package v1alpha1

import "strings"

// HasSameRuns reports whether a restore finds the same runs at both destinations. The credentials and the route to
// the service do not matter.
func (d Destination) HasSameRuns(other Destination) bool {
	isSameBucket := d.S3.Bucket == other.S3.Bucket &&
		strings.TrimSuffix(d.S3.Endpoint, "/") == strings.TrimSuffix(other.S3.Endpoint, "/")
	return isSameBucket && d.PersistentVolumeClaim == other.PersistentVolumeClaim && d.Prefix == other.Prefix &&
		d.Encryption == other.Encryption
}
