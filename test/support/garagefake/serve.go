package garagefake

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
)

// refusal is an error with Garage's exact message.
type refusal string

// Error implements error.
func (r refusal) Error() string { return string(r) }

func refuse(format string, args ...any) error { return refusal(fmt.Sprintf(format, args...)) }

func badRequestf(format string, args ...any) error { return badRequestError{refuse(format, args...)} }

// badRequestError is reported with status 400. All other errors get status 500.
type badRequestError struct{ error }

// endpoint is one call of the Admin API.
type endpoint struct {
	method string
	// node is true if the response is keyed by node ID.
	node  bool
	serve func(*node, []byte) (any, error)
}

var endpoints = map[string]endpoint{
	"GetClusterStatus":            {method: http.MethodGet, serve: (*node).getStatus},
	"GetClusterHealth":            {method: http.MethodGet, serve: (*node).getHealth},
	"GetClusterLayout":            {method: http.MethodGet, serve: (*node).getLayout},
	"GetClusterLayoutHistory":     {method: http.MethodGet, serve: (*node).getHistory},
	"UpdateClusterLayout":         {method: http.MethodPost, serve: (*node).update},
	"PreviewClusterLayoutChanges": {method: http.MethodPost, serve: (*node).preview},
	"ApplyClusterLayout":          {method: http.MethodPost, serve: (*node).apply},
	"RevertClusterLayout":         {method: http.MethodPost, serve: (*node).revert},
	"ClusterLayoutSkipDeadNodes":  {method: http.MethodPost, serve: (*node).skipDead},
	"ConnectClusterNodes":         {method: http.MethodPost, serve: (*node).connectTo},
	"ListKeys":                    {method: http.MethodGet, serve: (*node).listKeys},
	"GetNodeInfo":                 {method: http.MethodGet, node: true, serve: (*node).getInfo},
	"GetNodeStatistics":           {method: http.MethodGet, node: true, serve: (*node).getStatistics},
	"CreateMetadataSnapshot": {
		method: http.MethodPost, node: true, serve: func(*node, []byte) (any, error) { return nil, nil },
	},
	"LaunchRepairOperation": {method: http.MethodPost, node: true, serve: (*node).repair},
	"ListWorkers": {
		method: http.MethodPost, node: true, serve: func(n *node, _ []byte) (any, error) { return n.listWorkers(), nil },
	},
	"GetWorkerVariable": {method: http.MethodPost, node: true, serve: (*node).getVariable},
	"SetWorkerVariable": {method: http.MethodPost, node: true, serve: (*node).putVariable},
	"ListBlockErrors":   {method: http.MethodGet, node: true, serve: (*node).getBlockErrors},
}

// serve answers one request.
func (n *node) serve(w http.ResponseWriter, r *http.Request) {
	name, ours := strings.CutPrefix(r.URL.Path, "/v2/")
	endpoint, known := endpoints[name]
	switch {
	case !ours || !known || endpoint.method != r.Method:
		n.fail(w, http.StatusBadRequest, "InvalidRequest",
			fmt.Sprintf("Bad request: Unknown API endpoint: %s %s", r.Method, r.URL.Path))
	case endpoint.node && r.URL.Query().Get("node") == "":
		n.fail(w, http.StatusBadRequest, "InvalidRequest", "Bad request: Missing argument `node` for endpoint")
	case r.Header.Get("Authorization") != "Bearer "+Token:
		n.fail(w, http.StatusForbidden, "AccessDenied", "Forbidden: Invalid bearer token")
	case endpoint.node:
		n.forward(w, r, endpoint)
	default:
		n.execute(w, r, endpoint)
	}
}

// forward runs a per-node call on this node or on a connected peer.
func (n *node) forward(w http.ResponseWriter, r *http.Request, of endpoint) {
	id := r.URL.Query().Get("node")
	if id == "self" {
		id = n.id
	}
	at := slices.IndexFunc(n.cluster.nodes, func(other *node) bool { return other.id == id && other.running })
	switch {
	case at >= 0 && n.up(id):
		n.cluster.nodes[at].execute(w, r, of)
	case slices.Contains(n.history.members(false), id):
		n.reply(w, object{"success": object{}, "error": object{id: "Not connected: " + id}})
	default:
		n.fail(w, http.StatusBadRequest, "InvalidRequest", "Bad request: No nodes matching "+id)
	}
}

func (n *node) execute(w http.ResponseWriter, r *http.Request, of endpoint) {
	var body []byte
	if r.Body != nil {
		body, _ = io.ReadAll(r.Body) // in memory
	}

	value, err := of.serve(n, body)
	code := ""
	status := 0
	text := ""
	if _, isBad := errors.AsType[badRequestError](err); isBad {
		code = "InvalidRequest"
		status = http.StatusBadRequest
		text = "Bad request: " + err.Error()
	} else if err != nil {
		code = "InternalError"
		status = http.StatusInternalServerError
		text = "Internal error: " + err.Error()
	}

	switch {
	case of.node && err != nil:
		n.reply(w, object{"success": object{}, "error": object{n.id: fmt.Sprintf("%s (%d): %s", code, status, text)}})
	case of.node:
		n.reply(w, object{"success": object{n.id: value}, "error": object{}})
	case err != nil:
		n.fail(w, status, code, text)
	default:
		n.reply(w, value)
	}
}

// object is a JSON object.
type object = map[string]any

func (n *node) reply(w http.ResponseWriter, value any) {
	w.Header().Set("Content-Type", "application/json")
	encoder := json.NewEncoder(w)
	if n.cluster.options.Busy {
		encoder.SetIndent("", "  ")
	}
	_ = encoder.Encode(value) // fails only if the client disconnected
}

func (n *node) fail(w http.ResponseWriter, status int, code, message string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(object{"code": code, "message": message, "region": "garage", "path": "/"})
}

// parse decodes a request body. Invalid JSON is a bad request.
func parse[T any](body []byte) (T, error) {
	var value T
	if err := json.Unmarshal(body, &value); err != nil {
		return value, badRequestError{fmt.Errorf("invalid JSON: %w", err)}
	}
	return value, nil
}

// listKeys lets the operator finish its search for orphaned keys. The fake stores none.
func (*node) listKeys([]byte) (any, error) { return []object{}, nil }

func (n *node) getInfo([]byte) (any, error) {
	info := object{
		"nodeId": n.id, "garageVersion": n.cluster.garageVersion(), "garageFeatures": []string{"lmdb"},
		"rustVersion": "1.95.0",
		"dbEngine":    "LMDB (using Heed crate)",
	}
	if n.cluster.minor >= 3 {
		info["hostname"] = "host"
	}
	if n.cluster.minor < 4 {
		return info, nil
	}
	info["addr"] = n.cluster.RPC(n.at)
	info["isUp"] = true
	info["draining"] = n.draining(n.id, false)
	info["dataPartition"] = space
	info["metadataPartition"] = space
	if role, has := n.history.current().roles[n.id]; has {
		info["role"] = role
	}
	return info, nil
}

var space = map[string]uint64{"available": 1 << 40, "total": 2 << 40}

// draining reports whether a node has a role only in an older active version.
func (n *node) draining(id string, storing bool) bool {
	if _, has := n.history.current().roles[id]; has {
		return false
	}
	for _, v := range n.history.active[:len(n.history.active)-1] {
		if role, had := v.roles[id]; had && (role.Capacity != nil || !storing) {
			return true
		}
	}
	return false
}

// tables lists the sharded tables.
var tables = []string{"object", "version", "block_ref"}

func (n *node) getStatistics([]byte) (any, error) {
	statistics := object{"freeform": n.statisticsText()}
	if n.cluster.minor < 3 {
		return statistics, nil
	}

	rows := []object{}
	for _, table := range tables {
		rows = append(rows, object{
			"tableName": table, "items": len(n.rows), "merkleItems": len(n.rows),
			"merkleQueueLen": 0, "insertQueueLen": 0, "gcQueueLen": 0,
		})
	}

	statistics["tableStats"] = rows
	statistics["blockManagerStats"] = object{
		"rcEntries": len(n.rows) + len(n.unneeded), "resyncQueueLen": len(n.queue), "resyncErrors": len(n.failed),
	}
	return statistics, nil
}

// statisticsText returns the counts as text, which is their only form before 2.3.
func (n *node) statisticsText() string {
	var rows strings.Builder
	for _, table := range tables {
		fmt.Fprintf(&rows, "  %s  %d  %[2]d  0  0  0\n", table, len(n.rows))
	}
	return fmt.Sprintf("\nTable stats:\n  Table  Items  MklItems  MklTodo  InsQueue  GcTodo\n%s\nBlock manager stats:\n"+
		"  number of RC entries:  %d (~= number of blocks)\n  resync queue length:  %d\n  blocks with resync errors:  %d\n",
		&rows, len(n.rows)+len(n.unneeded), len(n.queue), len(n.failed))
}

func (n *node) repair(body []byte) (any, error) {
	request, err := parse[struct{ RepairType any }](body)
	if err != nil {
		return nil, err
	}
	return nil, n.launch(request.RepairType, n.cluster.last)
}

func (n *node) getVariable(body []byte) (any, error) {
	request, err := parse[struct{ Variable string }](body)
	if err != nil {
		return nil, err
	}
	value, err := n.variable(request.Variable)
	return map[string]string{request.Variable: value}, err
}

func (n *node) putVariable(body []byte) (any, error) {
	request, err := parse[struct{ Variable, Value string }](body)
	if err != nil {
		return nil, err
	}
	return map[string]string{
		"variable": request.Variable, "value": request.Value,
	}, n.setVariable(request.Variable, request.Value)
}

func (n *node) getBlockErrors([]byte) (any, error) {
	list := []object{}
	for block, failure := range n.failed {
		references := 0
		if n.rows[block] {
			references = 1
		}
		list = append(list, object{
			"blockHash": fmt.Sprintf("%064x", block), "refcount": references, "errorCount": failure.errors,
			"lastTrySecsAgo": int(n.cluster.last.Sub(failure.last).Seconds()),
			"nextTryInSecs":  int(failure.last.Add(retryAfter).Sub(n.cluster.last).Seconds()),
		})
	}
	return list, nil
}
