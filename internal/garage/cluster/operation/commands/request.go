package commands

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// Request is a parsed operation annotation. A valid one sets exactly one of Layout, Peers, Repair and Snapshot.
type Request struct {
	// Type is the annotation key without its prefix, and Value is its value.
	Type, Value string
	// Annotations are the keys to remove when the operation ends.
	Annotations []string
	// Invalid explains why the value is invalid, if it is.
	Invalid string
	// Layout is the layout operation to run.
	Layout *layout.Request
	// Peers are nodes to connect to.
	Peers []string
	// Repair is the repair or scrub command to run on every node.
	Repair adminapi.Repair
	// Snapshot requests a metadata snapshot on every node.
	Snapshot bool
}

const (
	prefix     = "garage.rajsingh.info/"
	maxPeers   = 64
	maxValue   = 1024 // the length limit of status.lastOperation.value
	maxError   = 1024 // the length limit of status.lastOperation.error
	wantsTrue  = "the value must be true"
	typeRepair = "trigger-repair"
)

// kinds lists the operation annotations in execution order.
var kinds = []struct {
	annotation string
	read       func(value string, all map[string]string) Request
}{
	{v1beta2.AnnotationRevertLayout, layoutParser(layout.RequestRevert)},
	{v1beta2.AnnotationForceLayoutApply, layoutParser(layout.RequestForce)},
	{v1beta2.AnnotationSkipDeadNodes, parseSkip},
	{v1beta2.AnnotationConnectNodes, parseConnect},
	{v1beta2.AnnotationTriggerRepair, parseRepair},
	{v1beta2.AnnotationTriggerSnapshot, parseSnapshot},
	{v1beta2.AnnotationScrubCommand, parseScrub},
}

// find returns the request in progress if its annotation still exists, and otherwise the first request.
func find(annotations map[string]string, last *v1beta2.LastOperation) (Request, bool) {
	var first *Request
	for _, kind := range kinds {
		value, given := annotations[kind.annotation]
		if !given {
			continue
		}

		request := kind.read(value, annotations)
		request.Type = strings.TrimPrefix(kind.annotation, prefix)
		request.Annotations = append(request.Annotations, kind.annotation)
		request.Value = cmp.Or(request.Value, msgfmt.Truncate(value, maxValue))

		if isOpen(last) && request.matches(last) {
			return request, true
		}
		if first == nil {
			first = &request
		}
	}

	if first == nil {
		return Request{}, false
	}
	return *first, true
}

// matches reports whether last records this request.
func (r Request) matches(last *v1beta2.LastOperation) bool {
	return r.Type == last.Type && last.Value != nil && r.Value == *last.Value
}

func (r Request) unsafeToRepeat() bool { return r.Snapshot }

// deletesOrphans reports whether the request is a repair that deletes entries whose parent row is missing.
func (r Request) deletesOrphans() bool {
	return slices.Contains([]adminapi.Repair{
		adminapi.RepairVersions, adminapi.RepairMultipartUploads, adminapi.RepairBlockRefs,
	}, r.Repair)
}

func layoutParser(kind layout.RequestKind) func(string, map[string]string) Request {
	return func(value string, _ map[string]string) Request {
		if value != consent.True {
			return Request{Invalid: wantsTrue}
		}
		return Request{Layout: &layout.Request{Kind: kind}}
	}
}

// parseSkip parses skip-dead-nodes together with allow-missing-data.
func parseSkip(value string, all map[string]string) Request {
	version, allows := all[v1beta2.AnnotationAllowMissingData]
	request := Request{Layout: &layout.Request{Kind: layout.RequestSkip}}
	if allows {
		consentName := strings.TrimPrefix(v1beta2.AnnotationAllowMissingData, prefix)
		request.Value = msgfmt.Truncate(value+", "+consentName+" "+version, maxValue)
		request.Annotations = []string{v1beta2.AnnotationAllowMissingData}
		number, err := strconv.ParseUint(version, 10, 63)
		if err != nil || number == 0 {
			request.Invalid = "the value of allow-missing-data must be a layout version, such as 5"
		}
		request.Layout.AllowMissing = number
	}

	if value != consent.True {
		request.Invalid = wantsTrue
	}
	return request
}

func parseConnect(value string, _ map[string]string) Request {
	request := Request{Peers: strings.Split(value, ",")}
	if len(request.Peers) > maxPeers {
		request.Invalid = fmt.Sprintf("%d nodes exceed the limit of %d", len(request.Peers), maxPeers)
	}

	for i, peer := range request.Peers {
		request.Peers[i] = strings.TrimSpace(peer)
		if !isPeerAddress(request.Peers[i]) {
			request.Invalid = fmt.Sprintf("%.100q is not id@host:port, with 64 lower-case hexadecimal digits before the @",
				request.Peers[i])
		}
	}
	return request
}

// isPeerAddress reports whether peer has the form id@host:port.
func isPeerAddress(peer string) bool {
	id, address, _ := strings.Cut(peer, "@")
	if _, err := adminapi.ParseNodeID(id); err != nil {
		return false
	}

	host, port, err := net.SplitHostPort(address)
	if err != nil || host == "" {
		return false
	}

	number, err := strconv.ParseUint(port, 10, 16)
	return err == nil && number != 0
}

// repairs maps the values of trigger-repair to repair types.
var repairs = map[string]adminapi.Repair{
	"Tables":           adminapi.RepairTables,
	"Blocks":           adminapi.RepairBlocks,
	"Versions":         adminapi.RepairVersions,
	"MultipartUploads": adminapi.RepairMultipartUploads,
	"BlockRefs":        adminapi.RepairBlockRefs,
	"BlockRc":          adminapi.RepairBlockRC,
	"Rebalance":        adminapi.RepairRebalance,
	"Aliases":          adminapi.RepairAliases,
}

func parseRepair(value string, _ map[string]string) Request {
	found, known := repairs[value]
	if !known {
		return Request{
			Invalid: "the value must be one of Tables, Blocks, Versions, MultipartUploads, BlockRefs, BlockRc, " +
				"Rebalance, Aliases",
		}
	}
	return Request{Repair: found}
}

func parseSnapshot(value string, _ map[string]string) Request {
	if value != consent.True {
		return Request{Invalid: wantsTrue}
	}
	return Request{Snapshot: true}
}

// scrubs maps the values of scrub-command to repair types.
var scrubs = map[string]adminapi.Repair{
	"start":  adminapi.ScrubStart,
	"pause":  adminapi.ScrubPause,
	"resume": adminapi.ScrubResume,
	"cancel": adminapi.ScrubCancel,
}

func parseScrub(value string, _ map[string]string) Request {
	found, known := scrubs[value]
	if !known {
		return Request{Invalid: "the value must be one of start, pause, resume, cancel"}
	}
	return Request{Repair: found}
}

// LayoutRequest returns the accepted layout request that is in progress, or nil.
func LayoutRequest(annotations map[string]string, last *v1beta2.LastOperation) *layout.Request {
	request, given := find(annotations, last)
	if !given || request.Layout == nil {
		return nil
	}

	inProgress := isOpen(last) && last.Succeeded == nil && request.matches(last)
	accepted := inProgress && last.Hash != ""
	if !accepted {
		return nil
	}

	layoutRequest := *request.Layout
	layoutRequest.Hash = last.Hash
	return &layoutRequest
}

// Reachable returns the sorted names of the members that can run operations.
func (in Input) Reachable() []string {
	var names []string
	for _, member := range in.Members {
		if member.Unavailable == "" {
			names = append(names, member.Name)
		}
	}
	slices.Sort(names)
	return names
}
