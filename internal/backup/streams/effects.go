package streams

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/jsm.go/backup"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/sleep"
)

const (
	ttlHeader = "Nats-TTL"
	// sourceHeader is "ORIGIN SEQUENCE FILTER TRANSFORM SUBJECT IDENTITY". A stream continues each source after the last
	// such message. If the origin has another identity, as a restored one has, it starts again instead.
	sourceHeader = "Nats-Stream-Source"
)

// The positions of the fields of sourceHeader.
const (
	sourceOrigin    = 0
	sourceSequence  = 1
	sourceFilter    = 2
	sourceTransform = 3
	sourceIdentity  = 5
)

// headerValue returns the value of one header in a message's header block, or "".
func headerValue(header []byte, name string) string {
	_, rest, _ := bytes.Cut(header, []byte("\r\n"+name+":"))
	value, _, _ := bytes.Cut(rest, []byte("\r\n"))
	return string(bytes.TrimSpace(value))
}

// editHeader replaces the value of a header, if the message has it.
func editHeader(m *backup.Message, name string, edit func(value string) string) error {
	if m.HdrSize == 0 {
		return nil
	}
	header := make([]byte, m.HdrSize)
	start := []byte("\r\n" + name + ":")
	_, err := io.ReadFull(m.Body, header)
	if before, rest, found := bytes.Cut(header, start); found {
		value, after, _ := bytes.Cut(rest, []byte("\r\n"))
		edited := edit(string(bytes.TrimSpace(value)))
		header = fmt.Appendf(nil, "%s%s %s\r\n%s", before, start, edited, after)
	}
	m.HdrSize = int64(len(header))
	m.Body = io.MultiReader(bytes.NewReader(header), m.Body)
	return err
}

// relink makes a source continue in a restored origin. The two copies are from different moments, so the origin can
// lack messages that this stream has, and will use their sequences again.
func (r *Restore) relink(value string) string {
	fields := strings.Split(value, " ")
	last, isRestored := r.origins[fields[sourceOrigin]]
	if !isRestored || len(fields) <= sourceSequence {
		return value
	}
	sequence, _ := strconv.ParseUint(fields[sourceSequence], 10, 64) // the server wrote it
	fields[sourceSequence] = strconv.FormatUint(min(sequence, last), 10)
	withoutIdentity := fields[:min(len(fields), sourceIdentity)]
	return strings.Join(withoutIdentity, " ")
}

// A survey counts the messages of a copy, or of the stream that was restored from it.
type survey struct {
	// last is the copy's last sequence.
	last   uint64
	maxAge time.Duration
	now    time.Time
	// done has the messages that add does not count as alive.
	done acknowledged

	alive, expired, largest int64
	// repeated counts the later messages that a source had already delivered.
	repeated int64
	// positions has the last sequence that the copy has from each origin, by filter and transform.
	positions map[string]map[string]uint64
}

func (r *Restore) newSurvey(config object) *survey {
	return &survey{
		last: r.Item.LastSequence, maxAge: time.Duration(config.number("max_age")), now: time.Now(),
		positions: map[string]map[string]uint64{},
	}
}

func (s *survey) add(entry backup.Item) error {
	m, ok := entry.(*backup.Message)
	if !ok {
		return nil
	}
	s.largest = max(s.largest, m.HdrSize+m.PayloadSize)
	header := make([]byte, m.HdrSize)
	_, err := io.ReadFull(m.Body, header)

	isFromCopy := m.Seq <= s.last
	age := s.now.Sub(time.Unix(0, m.Ts))
	if isFromCopy && s.isExpired(age, headerValue(header, ttlHeader)) {
		s.expired++
		return err
	}
	s.follow(m.Seq, strings.Split(headerValue(header, sourceHeader), " "))
	if isFromCopy && !s.done.includes(m) {
		s.alive++
	}
	return err
}

func (s *survey) isExpired(age time.Duration, ttl string) bool {
	own, err := time.ParseDuration(ttl)
	if err != nil {
		own, _ = time.ParseDuration(ttl + "s") // or none
	}
	exceeds := func(limit time.Duration) bool { return limit > 0 && age >= limit }
	return !strings.EqualFold(ttl, "never") && (exceeds(own) || exceeds(s.maxAge))
}

// follow tracks the position in an origin, given a message's own sequence and the fields of its sourceHeader.
func (s *survey) follow(own uint64, source []string) {
	if len(source) <= sourceTransform {
		return
	}
	origin := source[sourceOrigin]
	filter := source[sourceFilter] + " " + source[sourceTransform]
	sequence, _ := strconv.ParseUint(source[sourceSequence], 10, 64) // the server wrote it
	if s.positions[origin] == nil {
		s.positions[origin] = map[string]uint64{}
	}
	if own <= s.last {
		s.positions[origin][filter] = sequence
	} else if sequence <= s.positions[origin][filter] {
		s.repeated++
	}
}

// examine checks and surveys the archive. It also finds a refusal that the server would report only after the target
// is gone.
func (r *Restore) examine(ctx context.Context, a *archive) (*survey, error) {
	s := r.newSurvey(a.Config)
	if a.legacy { // only its state is readable
		if s.isExpired(time.Since(a.State.LastTime), "") {
			s.expired = r.Item.Entries
		} else if s.isExpired(time.Since(a.State.FirstTime), "") {
			s.expired = min(r.Item.Entries, 1)
		}
		return s, nil
	}

	err := a.each(ctx, s.add)
	if limit := r.Client.conn.MaxPayload(); err == nil && s.largest > limit {
		err = failure.New(task.SourceFailed, "a message has %d bytes. Raise max_payload, which is %d", s.largest, limit)
	}
	if r.isRenamed() {
		s.expired = 0
	}
	return s, err
}

func (r *Restore) effect(effect task.Effect, stream, format string, args ...any) task.Item {
	item := task.Item{Kind: task.Stream, Source: r.Item.Source, Name: stream}.Failed(format, args...)
	item.Effect = effect
	return item
}

func (r *Restore) expiry(s *survey) task.Item {
	item := r.effect(task.Expiry, r.Target.As, "at least %d of the copy's %d messages expire on arrival. A restore under "+
		"another name keeps them", s.expired, r.Item.Entries)
	item.Entries = r.Item.Entries - s.expired
	return item
}

// linksOf returns the mirror or the sources in a configuration.
func linksOf(config object) (links []object) {
	sources, _ := config["sources"].([]any)
	for _, link := range append([]any{config["mirror"]}, sources...) {
		if link, ok := link.(map[string]any); ok {
			links = append(links, link)
		}
	}
	return links
}

// peer returns the restore of a link's origin, or nil.
func (r *Restore) peer(link object) *Restore {
	if link["external"] != nil {
		return nil
	}
	return r.Peers[link.text("name")]
}

// Origins returns the restores that must end before this one begins.
func (r *Restore) Origins() (origins []*Restore) {
	for _, link := range linksOf(r.archived.Config) {
		if origin := r.peer(link); origin != nil && !r.isRenamed() {
			origins = append(origins, origin)
		}
	}
	return origins
}

// mayExpire reports whether the copy can have messages that expire as they are restored.
func (r *Restore) mayExpire() bool {
	config := r.archived.Config
	isOld := r.newSurvey(config).isExpired(time.Since(r.archived.State.FirstTime), "")
	return !r.isRenamed() && (isOld || config["allow_msg_ttl"] == true)
}

// predict returns the effects on this stream. It downloads the archive only if there can be any.
func (r *Restore) predict(ctx context.Context) ([]task.Item, error) {
	var effects []task.Item
	config := r.archived.Config
	found := r.newSurvey(r.archived.Config)
	r.origins = map[string]uint64{}
	if r.isRenamed() {
		return nil, nil
	}

	if r.mayExpire() || config["sources"] != nil {
		space, err := r.Repository.Reserve(ctx, legacyScratch(r.Item))
		if err != nil {
			return nil, err
		}
		defer space.Release()
		a, err := r.open(ctx)
		if err != nil {
			return nil, err
		}
		defer a.close()
		found, err = r.examine(ctx, a)
		if err != nil {
			return nil, err
		}
	}

	if found.expired > 0 {
		effects = append(effects, r.expiry(found))
	}
	for _, link := range linksOf(config) {
		why, err := r.checkLink(ctx, link, found)
		if err != nil {
			return nil, err
		}
		if why != "" && !r.facts(&r.archived).IsUnused() {
			effects = append(effects, r.effect(task.Replication, r.Target.As,
				"it can repeat or skip messages of %s, because %s", link.text("name"), why))
		}
	}
	return effects, nil
}

// checkLink returns why the stream may not continue where its copy ends, or "". It adds to r.origins.
func (r *Restore) checkLink(ctx context.Context, link object, found *survey) (string, error) {
	name := link.text("name")
	config := r.archived.Config
	if link["external"] != nil {
		return "that is in another account or domain, which the restore cannot check", nil
	}
	if origin := r.peer(link); origin != nil {
		r.origins[name] = origin.Item.LastSequence
		if config["mirror"] != nil && r.Item.LastSequence > r.origins[name] {
			return "the mirror's copy is ahead of the origin's", nil
		}
	} else {
		why, err := r.checkLiveOrigin(ctx, name)
		if err != nil {
			return "", err
		}
		if why != "" {
			return why, nil
		}
	}

	mayHaveForgotten := drains(config) || found.positions[name] == nil
	if config["sources"] != nil && mayHaveForgotten && uint64(found.alive) < r.Item.LastSequence {
		return "the copy may no longer have the last message that it took from there", nil
	}
	return "", nil
}

// checkLiveOrigin is checkLink for an origin that this restore does not write.
func (r *Restore) checkLiveOrigin(ctx context.Context, name string) (string, error) {
	live, err := r.Client.describe(ctx, name)
	if err != nil {
		return "", err
	}
	if live == nil || !live.Created.After(r.Item.Finished) {
		return "", nil
	}
	if live.Config.child("metadata")[restoredKey] != nil {
		r.origins[name] = live.State.LastSeq
	}
	return "that was created or restored after this copy was taken. Restore both together", nil
}

// Followers returns the effects of all of the account's restores on the streams that now follow their targets.
func (r *Restore) Followers(ctx context.Context) ([]task.Item, error) {
	var effects []task.Item
	checkPage := func(offset int) ([]string, int, error) {
		var page struct {
			Streams []description `json:"streams"`
			Missing []string      `json:"missing"`
			Total   int           `json:"total"`
		}
		err := r.Client.call(ctx, "STREAM.LIST", object{"offset": offset}, &page)
		for _, name := range page.Missing {
			if r.Peers[name] == nil {
				effects = append(effects, r.effect(task.Replication, name, "it is offline, and may follow a restored stream"))
			}
		}

		var names []string
		for _, live := range page.Streams {
			names = append(names, live.Config.text("name"))
			effects = append(effects, r.checkFollower(&live)...)
		}
		return append(names, page.Missing...), page.Total, err
	}
	err := eachSorted(ctx, checkPage, func(string) error { return nil })
	return effects, err
}

// checkFollower returns the effects on a live stream whose mirror or sources are being restored.
func (r *Restore) checkFollower(live *description) (effects []task.Item) {
	for _, link := range linksOf(live.Config) {
		origin := r.peer(link)
		name := live.Config.text("name")
		if origin == nil || r.facts(live).Restored {
			continue
		}
		willBeReplaced := r.Peers[name] != nil
		switch {
		case willBeReplaced && drains(origin.archived.Config):
			effects = append(effects, r.effect(task.Replication, name,
				"it can consume restored messages of %s before it is replaced. Delete it first", origin.Target.As))
		case willBeReplaced || r.facts(live).IsUnused(): // it keeps no position in the origin
		case live.Config["mirror"] == nil:
			effects = append(effects, r.effect(task.Replication, name,
				"it can take the messages of %s a second time. Restore both together", origin.Target.As))
		case live.State.LastSeq > origin.Item.LastSequence || live.Created.After(origin.Item.Finished):
			effects = append(effects, r.effect(task.Replication, name,
				"it mirrors %s, and can skip or contradict its messages. Restore both together", origin.Target.As))
		}
	}
	return effects
}

// ReadBack counts the messages of the copy that the target has or does not need, once it has connected to its restored
// origins. It returns task.Differs for any other difference.
func (r *Restore) ReadBack(ctx context.Context) (int64, error) {
	_, incomplete := r.Client.awaitComplete(ctx, r.expected) // a server may have restarted since the transfer
	if incomplete != nil && failure.Reason(incomplete) != task.Differs {
		return 0, incomplete
	}

	current, unconnected, err := r.awaitOrigins(ctx)
	if err != nil {
		return 0, err
	}
	if current == nil {
		return 0, incomplete
	}

	// The server removes expired messages only after a while.
	found := r.newSurvey(current.Config)
	state := current.State
	isUnchanged := state.LastSeq == found.last && !found.isExpired(time.Since(state.FirstTime), "")
	if isUnchanged || !r.Client.readsArchives() {
		addedSince := max(int64(state.LastSeq-found.last), 0)
		found.alive = max(int64(state.Msgs)-addedSince, 0)
	} else {
		found, err = r.surveyTarget(ctx, current.Config, acknowledged{})
	}

	mayHaveDrained := drains(current.Config) && state.Consumers > 0 && found.alive < r.Item.Entries
	if err == nil && mayHaveDrained && r.Client.readsArchives() {
		var done acknowledged
		done, err = r.readAcknowledged(ctx)
		if err == nil && done.count > 0 {
			found, err = r.surveyTarget(ctx, current.Config, done)
		}
	}

	if found.repeated > 0 {
		err = failure.New(task.Differs, "its sources have started again, and repeat at least %d sequences", found.repeated)
	} else if unconnected != "" {
		err = failure.New(task.Differs, "it has not connected to %s", unconnected)
	}
	return found.alive, cmp.Or(incomplete, err)
}

// surveyTarget reads a snapshot of the target, and counts the acknowledged messages whether it has them or not. The
// survey is not nil, even with an error.
func (r *Restore) surveyTarget(ctx context.Context, config object, done acknowledged) (found *survey, err error) {
	err = failure.Retry(ctx, func() error {
		found = r.newSurvey(config)
		found.done = done
		found.alive = done.count
		read := func(from io.Reader) error { return walk(from, found.add) }
		err := r.Client.receive(ctx, scope{stream: r.Target.As}, &description{}, read)
		return failure.Wrap(task.SourceFailed, err)
	})
	return found, err
}

// awaitOrigins describes the target once its origins have been connected for a second, or after 30 seconds.
func (r *Restore) awaitOrigins(ctx context.Context) (current *description, unconnected string, err error) {
	const (
		interval    = 250 * time.Millisecond
		stablePolls = int(time.Second / interval)
		maxPolls    = int(30 * time.Second / interval)
	)
	connected := 0
	for poll := 0; poll < maxPolls && connected < stablePolls; poll++ {
		current, err = r.Client.describe(ctx, r.Target.As)
		if err != nil {
			return nil, "", err
		}
		if current == nil {
			return nil, "", nil
		}

		if len(linksOf(current.Config)) == 0 {
			break
		}
		unconnected = ""
		connected++
		for _, link := range slices.Concat(current.Sources, []object{current.Mirror}) {
			isExpected := r.peer(link) != nil || link["error"] == nil
			if isExpected && link.number("active") < 0 {
				unconnected = link.text("name")
				connected = 0
			}
		}
		_ = sleep.For(ctx, interval) // the next request reports a cancellation
	}
	return current, unconnected, nil
}
