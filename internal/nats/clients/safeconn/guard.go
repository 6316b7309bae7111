package safeconn

import (
	"bytes"
	"strconv"
	"strings"
)

// A Guard is a custom dialer that also limits what its connections may publish. A refused message is not sent, and
// closes the connection.
type Guard interface {
	// CheckPublish returns an error if a message to the subject must not be sent.
	CheckPublish(subject string) error
}

// checkPublished passes the subject of each message in data to the guard. The library writes only whole operations.
// Anything that is no such operation is passed as if it were a subject, so that the guard refuses it.
func checkPublished(guard Guard, data []byte) error {
	const minPublishFields = 3 // the verb, the subject and the size

	for len(data) > 0 {
		line, rest, _ := bytes.Cut(data, []byte("\r\n"))
		verb, _, _ := strings.Cut(string(line), " ")
		data = rest
		switch verb {
		case "CONNECT", "PING", "PONG", "SUB", "UNSUB":
			continue
		}

		fields := strings.Fields(string(line))
		if (verb != "PUB" && verb != "HPUB") || len(fields) < minPublishFields {
			return guard.CheckPublish(verb)
		}
		size, err := strconv.Atoi(fields[len(fields)-1])
		if err != nil || size < 0 || size > len(data)-len("\r\n") {
			return guard.CheckPublish(verb)
		}

		if err := guard.CheckPublish(fields[1]); err != nil {
			return err
		}
		data = data[size+len("\r\n"):]
	}
	return nil
}
