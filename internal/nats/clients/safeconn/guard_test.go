package safeconn

import (
	"errors"
	"testing"
)

// onlySubject is a Guard that allows one subject.
type onlySubject string

func (allowed onlySubject) CheckPublish(subject string) error {
	if subject != string(allowed) {
		return errors.New("refused " + subject)
	}
	return nil
}

func TestGuardSeesEveryPublishedSubject(t *testing.T) {
	for data, isAllowed := range map[string]bool{
		"CONNECT {\"name\":\"PUB write 0\"}\r\nPING\r\n":             true,
		"SUB inbox.*  1\r\nPUB read inbox.1 2\r\n{}\r\nUNSUB 1 \r\n": true,
		"HPUB read inbox.1 12 14\r\nNATS/1.0\r\n\r\n{}\r\n":          true,
		"PUB read 15\r\nPUB write 0\r\n\r\n\r\n":                     true,

		"PUB write 0\r\n\r\n":                              false,
		"PUB read 0\r\n\r\nPUB write 0\r\n\r\n":            false,
		"HPUB write inbox.1 12 12\r\nNATS/1.0\r\n\r\n\r\n": false,
		"PUB read 9\r\nshort":                              false,
		"pub write 0\r\n\r\n":                              false,
	} {
		if err := checkPublished(onlySubject("read"), []byte(data)); (err == nil) != isAllowed {
			t.Errorf("%q: error = %v, want it allowed: %t", data, err, isAllowed)
		}
	}
}
