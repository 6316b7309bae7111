package chaos

import (
	"bytes"
	"cmp"
	"fmt"
	"html"
	"io"
	"regexp"
	"slices"
	"sync"
	"time"
)

// A Group is a section of the timeline.
type Group int

// The groups, from top to bottom.
const (
	Change Group = iota
	Fault
	Waiting
	NeedsUser
	Remedy
)

var groups = [...]struct{ name, color string }{
	Change:    {name: "change", color: "#0072b2"},
	Fault:     {name: "fault", color: "#d55e00"},
	Waiting:   {name: "waiting", color: "#999999"},
	NeedsUser: {name: "needs user", color: "#e69f00"},
	Remedy:    {name: "remedy", color: "#cc79a7"},
}

type lane struct {
	group Group
	name  string
}

type span struct {
	lane
	detail   string
	from, to time.Duration
	ended    bool
}

type sample struct {
	at           time.Duration
	acknowledged uint64
}

// A History records what happens during a run. It is safe for concurrent use.
type History struct {
	// Log gets one line for each event as it happens.
	Log io.Writer
	// Elapsed returns the time since the run began.
	Elapsed func() time.Duration

	mu      sync.Mutex
	spans   []*span
	samples []sample
	// recoveries has the ascending times at which a round of faults has ended with a healthy cluster.
	recoveries []time.Duration
}

// Printf logs a line that is not part of the timeline.
func (h *History) Printf(format string, args ...any) {
	seconds := int(h.Elapsed().Seconds())
	fmt.Fprintf(h.Log, "%02d:%02d %s\n", seconds/60, seconds%60, fmt.Sprintf(format, args...))
}

// Recovered ends a round of faults.
func (h *History) Recovered() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.recoveries = append(h.recoveries, h.Elapsed())
	h.Printf("the cluster has recovered")
}

// MentionsInRound reports whether the detail of an event matches, in the round that includes that elapsed time.
func (h *History) MentionsInRound(pattern *regexp.Regexp, at time.Duration) bool {
	roundOf := func(at time.Duration) int {
		round, _ := slices.BinarySearch(h.recoveries, at)
		return round
	}
	return h.has(func(s *span) bool { return roundOf(s.from) == roundOf(at) && pattern.MatchString(s.detail) })
}

// has reports whether any event matches.
func (h *History) has(matches func(*span) bool) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.ContainsFunc(h.spans, matches)
}

// Begin records an event that lasts until end is called. Events with the same group and name share a row.
func (h *History) Begin(group Group, name, detail string) (end func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := &span{lane: lane{group, name}, detail: detail, from: h.Elapsed()}
	h.spans = append(h.spans, s)
	h.Printf("%-10s %s: %s", groups[group].name, name, detail)
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		s.to = h.Elapsed()
		s.ended = true
	}
}

// Acknowledged records the total number of acknowledged writes.
func (h *History) Acknowledged(total uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.samples = append(h.samples, sample{h.Elapsed(), total})
}

// The layout of the timeline, in pixels.
const (
	labelWidth            = 230
	plotWidth             = 740
	margin                = 30
	rowHeight, rateHeight = 16, 60
	rateTop               = 40
	rowsTop               = rateTop + rateHeight + 10
)

// Timeline draws the rate of writes above one row for each kind of event, as an SVG image.
func (h *History) Timeline(title string) []byte {
	h.mu.Lock()
	defer h.mu.Unlock()
	lanes := h.lanes()
	length := max(h.Elapsed(), time.Second)
	x := func(at time.Duration) int { return labelWidth + int(plotWidth*at/length) }
	bottom := rowsTop + rowHeight*len(lanes)

	var image svg
	fmt.Fprintf(&image, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" font-family="sans-serif" `+
		`font-size="12">`+"\n", labelWidth+plotWidth+margin, bottom+margin)
	image.box(0, 0, labelWidth+plotWidth+margin, bottom+margin, "white", "")
	image.text(labelWidth, rateTop/2, "start", title)
	for at := time.Duration(0); at <= length; at += (length / 10).Truncate(time.Minute) + time.Minute {
		image.box(x(at), rateTop, 1, bottom-rateTop, "#dddddd", "")
		image.text(x(at), bottom+rowHeight, "middle", fmt.Sprintf("%.0f min", at.Minutes()))
	}
	h.drawRate(&image, x)
	for i, row := range lanes {
		image.text(labelWidth-8, rowsTop+rowHeight*i+10, "end", groups[row.group].name+": "+row.name)
	}

	for _, s := range h.spans {
		to := length
		if s.ended {
			to = s.to
		}
		image.box(x(s.from), rowsTop+rowHeight*slices.Index(lanes, s.lane), max(x(to)-x(s.from), 3), rowHeight-4,
			groups[s.group].color, s.detail)
	}

	image.WriteString("</svg>\n")
	return image.Bytes()
}

func (h *History) lanes() (lanes []lane) {
	for _, s := range h.spans {
		lanes = append(lanes, s.lane)
	}
	slices.SortFunc(lanes, func(a, b lane) int { return cmp.Or(int(a.group-b.group), cmp.Compare(a.name, b.name)) })
	return slices.Compact(lanes)
}

func (h *History) drawRate(image *svg, x func(time.Duration) int) {
	rates := make([]float64, len(h.samples))
	peak := 1.0
	for i := 1; i < len(h.samples); i++ {
		before := h.samples[i-1]
		now := h.samples[i]
		rates[i] = float64(now.acknowledged-before.acknowledged) / (now.at - before.at).Seconds()
		peak = max(peak, rates[i])
	}
	image.text(labelWidth-8, rateTop+rateHeight/2, "end", fmt.Sprintf("writes per second, 0 to %.0f", peak))
	for i := 1; i < len(h.samples); i++ {
		left := x(h.samples[i-1].at)
		height := int(rateHeight * rates[i] / peak)
		image.box(left, rateTop+rateHeight-height, x(h.samples[i].at)-left, height, "#009e73", "")
	}
}

type svg struct{ bytes.Buffer }

func (s *svg) box(x, y, width, height int, color, tooltip string) {
	fmt.Fprintf(s, `<rect x="%d" y="%d" width="%d" height="%d" fill="%s"><title>%s</title></rect>`+"\n",
		x, y, width, height, color, html.EscapeString(tooltip))
}

func (s *svg) text(x, y int, anchor, text string) {
	fmt.Fprintf(s, `<text x="%d" y="%d" text-anchor="%s">%s</text>`+"\n", x, y, anchor, html.EscapeString(text))
}
