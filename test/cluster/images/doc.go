// Package images builds OCI image archives for the local cluster, without a registry or container engine.
//
// An archive is a tar of an OCI image layout, readable by ctr, skopeo and crane. Builds are reproducible. The index
// records a digest of the inputs, so up-to-date archives are not rebuilt.
package images
