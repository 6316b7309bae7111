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
	transform = mapping(fields{
		"source": {convert: text},
		"dest":   {to: "destination", convert: text},
	})
	origin = mapping(fields{
		"name":                  {convert: text},
		"optStartSeq":           {convert: integer},
		"optStartTime":          {convert: timestamp},
		"filterSubject":         {convert: text},
		"externalApiPrefix":     {to: "external.apiPrefix", convert: text},
		"externalDeliverPrefix": {to: "external.deliverPrefix", convert: text},
		"subjectTransforms":     {convert: list(transform)},
	})
	secretName = field{convert: mapping(fields{"name": {convert: text}})}

	// commonFields are those of every kind but Account. They describe no setting on the server.
	commonFields = fields{
		"account": {convert: text},
		"servers": {convert: list(text)},
		"creds":   {convert: text},
		"nkey":    {convert: text},
		"tls": {convert: mapping(fields{
			"clientCert": {convert: text},
			"clientKey":  {convert: text},
			"rootCas":    {convert: list(text)},
		})},
		"tlsFirst":      {convert: boolean},
		"jsDomain":      {convert: text},
		"preventDelete": {convert: boolean},
		"preventUpdate": {convert: boolean},
	}
	storageFields = fields{
		"description": {convert: text},
		"maxBytes":    {convert: integer},
		"storage":     {convert: enum("File", "Memory")},
		"replicas":    {convert: integer},
		"placement": {convert: mapping(fields{
			"cluster": {convert: text},
			"tags":    {convert: list(text)},
		})},
	}
	replicationFields = fields{
		"mirror":  {convert: origin},
		"sources": {convert: list(origin)},
		"republish": {convert: mapping(fields{
			"source":      {convert: text},
			"destination": {convert: text},
		})},
	}
	bucketFields = storageFields.with(commonFields, fields{
		"bucket":      {to: "name", convert: text},
		"ttl":         {convert: duration},
		"compression": {convert: boolean},
	})

	objectStoreFields = bucketFields.with(fields{"metadata": {convert: metadata}})
	keyValueFields    = bucketFields.with(replicationFields, fields{
		"maxValueSize":   {convert: integer},
		"history":        {convert: integer},
		"limitMarkerTtl": {to: "limitMarkerTTL", convert: nanoseconds},
	})
	streamFields = storageFields.with(commonFields, replicationFields, fields{
		"name":               {convert: text},
		"subjects":           {convert: list(text)},
		"metadata":           {convert: metadata},
		"retention":          {convert: enum("Limits", "Interest", "WorkQueue")},
		"discard":            {convert: enum("Old", "New")},
		"compression":        {convert: enum("None", "S2")},
		"persistMode":        {convert: enum("Default", "Async")},
		"maxConsumers":       {convert: integer},
		"maxMsgs":            {convert: integer},
		"maxMsgsPerSubject":  {convert: integer},
		"maxMsgSize":         {convert: integer},
		"maxAge":             {convert: duration},
		"noAck":              {convert: boolean},
		"sealed":             {convert: boolean},
		"denyDelete":         {convert: boolean},
		"denyPurge":          {convert: boolean},
		"allowRollup":        {convert: boolean},
		"allowDirect":        {convert: boolean},
		"mirrorDirect":       {convert: boolean},
		"allowMsgCounter":    {convert: boolean},
		"allowAtomicPublish": {convert: boolean},
		"allowMsgSchedules":  {convert: boolean},
		"subjectTransform":   {convert: transform},
		"consumerLimits": {convert: mapping(fields{
			"inactiveThreshold": {convert: duration},
			"maxAckPending":     {convert: integer},
		})},

		"discardPerSubject":      {to: "discardNewPerSubject", convert: boolean},
		"duplicateWindow":        {to: "duplicates", convert: duration},
		"firstSequence":          {to: "firstSeq", convert: integer},
		"allowMsgTtl":            {to: "allowMsgTTL", convert: boolean},
		"subjectDeleteMarkerTtl": {to: "subjectDeleteMarkerTTL", convert: duration},
	})
	consumerFields = commonFields.with(fields{
		"description":        {convert: text},
		"metadata":           {convert: metadata},
		"replicas":           {convert: integer},
		"deliverPolicy":      {convert: enum("All", "Last", "New", "ByStartSequence", "ByStartTime", "LastPerSubject")},
		"priorityPolicy":     {convert: enum("None", "Overflow", "PinnedClient", "Prioritized")},
		"ackPolicy":          {convert: enum("None", "All", "Explicit")},
		"replayPolicy":       {convert: enum("Instant", "Original")},
		"optStartSeq":        {convert: integer},
		"optStartTime":       {convert: timestamp},
		"deliverSubject":     {convert: text},
		"deliverGroup":       {convert: text},
		"ackWait":            {convert: duration},
		"maxDeliver":         {convert: integer},
		"filterSubject":      {convert: text},
		"filterSubjects":     {convert: list(text)},
		"maxWaiting":         {convert: integer},
		"maxAckPending":      {convert: integer},
		"flowControl":        {convert: boolean},
		"headersOnly":        {convert: boolean},
		"maxRequestBatch":    {convert: integer},
		"maxRequestExpires":  {convert: duration},
		"maxRequestMaxBytes": {convert: integer},
		"inactiveThreshold":  {convert: duration},
		"pauseUntil":         {convert: timestamp},
		"priorityGroups":     {convert: list(text)},

		"durableName":       {to: "name", convert: text},
		"streamName":        {to: "stream", convert: text},
		"backoff":           {to: "backOff", convert: list(duration)},
		"sampleFreq":        {to: "sampleFrequency", convert: percentage},
		"rateLimitBps":      {to: "rateLimit", convert: integer},
		"heartbeatInterval": {to: "heartbeat", convert: duration},
		"pinnedTtl":         {to: "pinnedTTL", convert: duration},
		"memStorage":        {to: "memoryStorage", convert: boolean},
	})
	accountFields = fields{
		"name":     {convert: text},
		"servers":  {convert: list(text)},
		"tlsFirst": {convert: boolean},
		"creds": {convert: mapping(fields{
			"secret": secretName,
			"file":   {convert: text},
		})},
		"nkey": {convert: mapping(fields{
			"secret": secretName,
			"seed":   {convert: text},
		})},
		"token": {convert: mapping(fields{
			"secret": secretName,
			"token":  {convert: text},
		})},
		"user": {convert: mapping(fields{
			"secret":   secretName,
			"user":     {convert: text},
			"password": {convert: text},
		})},
		"tls": {convert: mapping(fields{
			"secret": secretName,
			"ca":     {convert: text},
			"cert":   {convert: text},
			"key":    {convert: text},
		})},
	}
)

// fieldName excludes the rest of an unquoted URL, which YAML reads as a key after a comma.
var fieldName = regexp.MustCompile(`^[A-Za-z][\w-]*$`)

// A reader collects the paths of the fields that it does not know.
type reader struct{ unknown []string }

// mapping returns a conversion for a mapping with the known fields. It records other fields in the reader.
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
				continue
			}
			if from[name] == nil {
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

// list returns a conversion for a list. It leaves out the items that are unset.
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
		typed, valid := value.(T)
		if valid && typed == zero {
			return nil, nil
		}
		if valid {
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
		d, err := time.ParseDuration(s)
		switch {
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
		match := percent.FindStringSubmatch(s)
		switch {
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
		number, isFloat := value.(float64)
		isWhole := isFloat && number == math.Trunc(number) && math.Abs(number) < math.MaxInt64
		if isWhole {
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
