package nack

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"
)

// A tree is a decoded YAML mapping.
type tree = map[string]any

// A conversion checks and translates one value. It returns nil for a value that means "unset" in NACK. Its errors never
// quote the value, which can be a misplaced secret.
type conversion func(r *reader, path string, value any) (any, error)

// A field describes a field of NACK. to is Holdfast's name, if it differs.
type field struct {
	to      string
	convert conversion
}

type fields map[string]field

func (f fields) with(more ...fields) fields {
	all := maps.Clone(f)
	for _, m := range more {
		maps.Copy(all, m)
	}
	return all
}

var (
	transform = mapping(fields{"source": {"", text}, "dest": {"destination", text}})
	origin    = mapping(fields{
		"name": {"", text}, "optStartSeq": {"", integer}, "optStartTime": {"", timestamp}, "filterSubject": {"", text},
		"externalApiPrefix": {"external.apiPrefix", text}, "externalDeliverPrefix": {"external.deliverPrefix", text},
		"subjectTransforms": {"", list(transform)},
	})
	secretName = field{"", mapping(fields{"name": {"", text}})}

	// commonFields are those of every kind but Account. They describe no setting on the server.
	commonFields = fields{
		"account": {"", text}, "servers": {"", list(text)}, "creds": {"", text}, "nkey": {"", text},
		"tls":      {"", mapping(fields{"clientCert": {"", text}, "clientKey": {"", text}, "rootCas": {"", list(text)}})},
		"tlsFirst": {"", boolean}, "jsDomain": {"", text}, "preventDelete": {"", boolean}, "preventUpdate": {"", boolean},
	}
	storageFields = fields{
		"description": {"", text}, "maxBytes": {"", integer}, "storage": {"", enum("File", "Memory")},
		"replicas": {"", integer}, "placement": {"", mapping(fields{"cluster": {"", text}, "tags": {"", list(text)}})},
	}
	replicationFields = fields{
		"mirror": {"", origin}, "sources": {"", list(origin)},
		"republish": {"", mapping(fields{"source": {"", text}, "destination": {"", text}})},
	}
	bucketFields = storageFields.with(commonFields, fields{
		"bucket": {"name", text}, "ttl": {"", duration}, "compression": {"", boolean},
	})

	objectStoreFields = bucketFields.with(fields{"metadata": {"", metadata}})
	keyValueFields    = bucketFields.with(replicationFields, fields{
		"maxValueSize": {"", integer}, "history": {"", integer}, "limitMarkerTtl": {"limitMarkerTTL", nanoseconds},
	})
	streamFields = storageFields.with(commonFields, replicationFields, fields{
		"name": {"", text}, "subjects": {"", list(text)}, "metadata": {"", metadata},
		"retention": {"", enum("Limits", "Interest", "WorkQueue")}, "discard": {"", enum("Old", "New")},
		"compression": {"", enum("None", "S2")}, "persistMode": {"", enum("Default", "Async")},
		"maxConsumers": {"", integer}, "maxMsgs": {"", integer}, "maxMsgsPerSubject": {"", integer},
		"maxMsgSize": {"", integer}, "maxAge": {"", duration}, "noAck": {"", boolean}, "sealed": {"", boolean},
		"denyDelete": {"", boolean}, "denyPurge": {"", boolean}, "allowRollup": {"", boolean},
		"allowDirect": {"", boolean}, "mirrorDirect": {"", boolean}, "allowMsgCounter": {"", boolean},
		"allowAtomicPublish": {"", boolean}, "allowMsgSchedules": {"", boolean}, "subjectTransform": {"", transform},
		"consumerLimits": {"", mapping(fields{"inactiveThreshold": {"", duration}, "maxAckPending": {"", integer}})},

		"discardPerSubject": {"discardNewPerSubject", boolean}, "duplicateWindow": {"duplicates", duration},
		"firstSequence": {"firstSeq", integer}, "allowMsgTtl": {"allowMsgTTL", boolean},
		"subjectDeleteMarkerTtl": {"subjectDeleteMarkerTTL", duration},
	})
	consumerFields = commonFields.with(fields{
		"description": {"", text}, "metadata": {"", metadata}, "replicas": {"", integer},
		"deliverPolicy":  {"", enum("All", "Last", "New", "ByStartSequence", "ByStartTime", "LastPerSubject")},
		"priorityPolicy": {"", enum("None", "Overflow", "PinnedClient", "Prioritized")},
		"ackPolicy":      {"", enum("None", "All", "Explicit")}, "replayPolicy": {"", enum("Instant", "Original")},
		"optStartSeq": {"", integer}, "optStartTime": {"", timestamp}, "deliverSubject": {"", text},
		"deliverGroup": {"", text}, "ackWait": {"", duration}, "maxDeliver": {"", integer}, "filterSubject": {"", text},
		"filterSubjects": {"", list(text)}, "maxWaiting": {"", integer}, "maxAckPending": {"", integer},
		"flowControl": {"", boolean}, "headersOnly": {"", boolean}, "maxRequestBatch": {"", integer},
		"maxRequestExpires": {"", duration}, "maxRequestMaxBytes": {"", integer}, "inactiveThreshold": {"", duration},
		"pauseUntil": {"", timestamp}, "priorityGroups": {"", list(text)},

		"durableName": {"name", text}, "streamName": {"stream", text}, "backoff": {"backOff", list(duration)},
		"sampleFreq": {"sampleFrequency", percentage}, "rateLimitBps": {"rateLimit", integer},
		"heartbeatInterval": {"heartbeat", duration}, "pinnedTtl": {"pinnedTTL", duration},
		"memStorage": {"memoryStorage", boolean},
	})
	accountFields = fields{
		"name": {"", text}, "servers": {"", list(text)}, "tlsFirst": {"", boolean},
		"creds": {"", mapping(fields{"secret": secretName, "file": {"", text}})},
		"nkey":  {"", mapping(fields{"secret": secretName, "seed": {"", text}})},
		"token": {"", mapping(fields{"secret": secretName, "token": {"", text}})},
		"user":  {"", mapping(fields{"secret": secretName, "user": {"", text}, "password": {"", text}})},
		"tls":   {"", mapping(fields{"secret": secretName, "ca": {"", text}, "cert": {"", text}, "key": {"", text}})},
	}
)

// fieldName excludes the rest of an unquoted URL, which YAML reads as a key after a comma.
var fieldName = regexp.MustCompile(`^[A-Za-z][\w-]*$`)

// A reader collects the paths of the fields that it does not know.
type reader struct{ unknown []string }

func mapping(known fields) conversion {
	return func(r *reader, path string, value any) (any, error) {
		from, valid := value.(tree)
		if !valid {
			return nil, fmt.Errorf("%s must be a mapping", path)
		}
		to := tree{}
		for _, name := range slices.Sorted(maps.Keys(from)) {
			f, isKnown := known[name]
			if !isKnown {
				r.unknown = append(r.unknown, path+"."+cmp.Or(fieldName.FindString(name), "(invalid name)"))
			}
			if !isKnown || from[name] == nil {
				continue
			}
			converted, err := f.convert(r, path+"."+name, from[name])
			if err != nil {
				return nil, err
			}
			set(to, cmp.Or(f.to, name), converted)
		}
		if len(to) == 0 {
			return nil, nil
		}
		return to, nil
	}
}

// set stores a value at a dotted path, unless it is nil or "".
func set(to tree, path string, value any) {
	if value == nil || value == "" {
		return
	}
	name, rest, isNested := strings.Cut(path, ".")
	if !isNested {
		to[name] = value
		return
	}
	if to[name] == nil {
		to[name] = tree{}
	}
	set(to[name].(tree), rest, value)
}

// get returns the value at a dotted path, or the zero value.
func get[T any](from tree, path string) T {
	name, rest, isNested := strings.Cut(path, ".")
	if isNested {
		return get[T](get[tree](from, name), rest)
	}
	value, _ := from[name].(T)
	return value
}

func list(item conversion) conversion {
	return func(r *reader, path string, value any) (any, error) {
		from, valid := value.([]any)
		if !valid {
			return nil, fmt.Errorf("%s must be a list", path)
		}
		var to []any
		for i := range from {
			converted, err := item(r, fmt.Sprintf("%s[%d]", path, i), from[i])
			if err != nil {
				return nil, err
			}
			if converted != nil {
				to = append(to, converted)
			} else if from[i] == "0" || from[i] == "0s" { // a backoff without delay
				to = append(to, from[i])
			}
		}
		if len(to) == 0 {
			return nil, nil
		}
		return to, nil
	}
}

// scalar returns a conversion that accepts values of one type, and treats the zero value as unset.
func scalar[T comparable](expected string, translate func(T) (any, error)) conversion {
	return func(_ *reader, path string, value any) (any, error) {
		var zero T
		if typed, valid := value.(T); valid && typed == zero {
			return nil, nil
		} else if valid {
			if converted, err := translate(typed); err == nil {
				return converted, nil
			}
		}
		return nil, fmt.Errorf("%s must be %s", path, expected)
	}
}

func same[T any](value T) (any, error) { return value, nil }

var (
	errInvalid = errors.New("invalid")

	// plainDuration matches the durations that the CRDs accept. Go also parses forms such as ".5h".
	plainDuration = regexp.MustCompile(`^(\d+(\.\d+)?(ns|us|µs|ms|s|m|h))+$`)
	percent       = regexp.MustCompile(`^0*(\d{0,3})%?$`)

	text        = scalar("a string", same[string])
	boolean     = scalar("true or false", same[bool])
	nanoseconds = whole(scalar("a number of nanoseconds", func(n int64) (any, error) {
		if n < 0 {
			return nil, errInvalid
		}
		return time.Duration(n).String(), nil
	}))
	integer   = whole(scalar("an integer", same[int64]))
	timestamp = scalar("an RFC 3339 time", func(s string) (any, error) {
		_, err := time.Parse(time.RFC3339, s)
		return s, err
	})
	duration = scalar("a duration, such as 90s or 24h", func(s string) (any, error) {
		switch d, err := time.ParseDuration(s); {
		case err != nil || d < 0:
			return nil, errInvalid
		case d == 0:
			return nil, nil
		case !plainDuration.MatchString(s):
			return d.String(), nil
		}
		return s, nil
	})
	percentage = scalar("a percentage", func(s string) (any, error) {
		switch match := percent.FindStringSubmatch(s); {
		case match == nil:
			return nil, errInvalid
		case match[1] == "":
			return nil, nil
		default:
			return match[1] + "%", nil
		}
	})
)

// whole lets a conversion of integers accept numbers such as 1e+06, which Helm prints for large integers.
func whole(convert conversion) conversion {
	return func(r *reader, path string, value any) (any, error) {
		if number, isFloat := value.(float64); isFloat && number == math.Trunc(number) && math.Abs(number) < math.MaxInt64 {
			value = int64(number)
		}
		return convert(r, path, value)
	}
}

// enum accepts NACK's spellings of the values, such as workqueue and pinned_client.
func enum(values ...string) conversion {
	return scalar("one of "+strings.Join(values, ", "), func(s string) (any, error) {
		for _, value := range values {
			if strings.EqualFold(strings.ReplaceAll(s, "_", ""), value) {
				return value, nil
			}
		}
		return nil, errInvalid
	})
}

func metadata(_ *reader, path string, value any) (any, error) {
	entries, valid := value.(tree)
	for _, entry := range entries {
		_, isText := entry.(string)
		valid = valid && isText
	}
	if !valid {
		return nil, fmt.Errorf("%s must be a mapping of strings", path)
	}
	if len(entries) == 0 {
		return nil, nil
	}
	return entries, nil
}
