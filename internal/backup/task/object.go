package task

import "time"

// A Digest identifies the content of a file before encryption.
type Digest struct {
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"`
}

// Upkeep is the state of a file that later runs can inherit.
type Upkeep struct {
	// Unchecked is true if no verification of an earlier run has read the file.
	Unchecked bool `json:"unchecked,omitempty"`
	// Locked is a time until which Object Lock retains the file.
	Locked time.Time `json:"locked,omitzero"`
}

// An Object is one line of a bucket's index, which is sorted by key.
type Object struct {
	Key string `json:"key"`
	Digest
	// ETag and Modified are those at the source.
	ETag     string    `json:"etag"`
	Modified time.Time `json:"modified,omitzero"`
	// Headers has the content type and similar headers, and Metadata has the user's x-amz-meta headers.
	Headers  map[string]string `json:"headers,omitempty"`
	Metadata map[string]string `json:"metadata,omitempty"`
	// Run is the run that has the object's file.
	Run string `json:"run"`
	// Hashed is true if the file is named by the hash of the key.
	Hashed bool `json:"hashed,omitempty"`
	Upkeep
}
