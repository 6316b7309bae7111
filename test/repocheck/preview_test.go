package repocheck

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A coverage says how plan accounts for a step of controller/order.go. Exactly one field is set.
type coverage struct {
	// by is a function or field that predicts the step, and that Preview uses, directly or through its package.
	by string
	// exempt is the reason why plan has nothing to say about the step.
	exempt string
}

// The reasons that several steps share.
var (
	onlyReads     = coverage{exempt: "it only observes or reports"}
	onlyRecords   = coverage{exempt: "it only writes labels or records, and no member notices"}
	onlyConnects  = coverage{exempt: "it only connects running members"}
	besidePods    = coverage{exempt: "it writes an object beside the Pods, and a failure stops no other step"}
	onlyEvictions = coverage{exempt: "it follows the health of the members, and affects only evictions"}
	onlyHandles   = coverage{exempt: "only a management handle runs it, and plan reports that as Skipped"}
)

var garageSteps = map[string]coverage{
	"reclaimObjects":      {by: "reclaim.Preview"},
	"readObjects":         {by: "r.readNodesAndPVCs"},
	"readPools":           {by: "r.readPools"},
	"awaitResume":         {by: "previewSuspension"},
	"ensureCredentials":   {by: "credentials.Preview"},
	"checkPodExtras":      {by: "r.checkPodExtras"},
	"renderSpec":          {by: "r.renderSpec"},
	"syncPublicEndpoints": {by: "r.syncPublicEndpoints"},
	"readDiskRecords":     {by: "r.readDiskRecords"},
	"checkDiskSettings":   {by: "r.checkDiskSettings"},
	"addSurplusNodes":     {by: "workload.PreviewSurplus"},
	"expandPVCs":          {by: "expansion.Preview"},
	"planLayout":          {by: "layout.Decide"},
	"recoverLostNodes":    {by: "lostnode.Preview"},
	"retireSite":          {by: "retiresite.Preview"},
	"replaceNodes":        {by: "replace.Decide"},
	"drainNode":           {by: "drain.Decide"},
	"syncWorkloads":       {by: "previewMembers"},
	"syncPools":           {by: "pools.Preview"},
	"stopPoolMember":      {by: "outofservice.Preview"},
	"runCommands":         {by: "commands.Preview"},
	"changeLayout":        {by: "previewRoles"},
	"tuneWorkers":         {by: "housekeeping.PreviewWorkers"},
	"rollOut":             {by: "rollout.Decide"},
	"migrateFactor":       {by: "replicationfactor.Preview"},
	"restoreReplicas":     {by: "monitor.Preview"},

	"refuseRunningLostNodes": {by: "lostnode.Preview"},
	"restoreClusterStatus":   {by: "disksettings.Inherit"},

	// During a migration, plan reports only that every change waits for it.
	"addMigrationMembers": {by: "replicationfactor.Summary"},
	"repairMetadata":      {by: "replicationfactor.Summary"},
	"startStoppedNodes":   {by: "replicationfactor.Summary"},

	"finalizeNodes":         {exempt: "it acts on deleted GarageNodes, and plan does not predict deletions"},
	"startScaledNodes":      {exempt: "it starts a node that was stopped by hand, whatever the edit"},
	"resumeReplacement":     {exempt: "it restores the request of a replacement that began before the objects were lost"},
	"checkMigrationCurrent": {exempt: "it only waits for the operator's cache"},
	"syncServiceMembership": {exempt: "it follows the health of the nodes, and the drains that plan reports"},
	"snapshotMetadata":      {exempt: "it takes a snapshot on a running node"},
	"narrowServices":        {exempt: "plan lists the addresses that an edit removes, even if the edit is blocked"},
	"renderListeners":       {exempt: "it only supplies the ports to a suspended or blocked cluster"},

	"observeMembers":          onlyReads,
	"reportLostNodes":         onlyReads,
	"measureWork":             onlyReads,
	"restoreLabels":           onlyRecords,
	"restoreNodeStatuses":     onlyRecords,
	"restoreRunningNodes":     onlyRecords,
	"writeDiskRecords":        onlyRecords,
	"recordGrownVolumes":      onlyRecords,
	"connectPeers":            onlyConnects,
	"connectPeersInSpareTime": onlyConnects,
	"syncServiceMonitor":      besidePods,
	"syncS3Exposure":          besidePods,
	"syncGatewayBudget":       onlyEvictions,
	"syncStorageBudget":       onlyEvictions,
	"observeEndpoint":         onlyHandles,
	"syncHandleRecords":       onlyHandles,
	"stopIfHandleIdle":        onlyHandles,
	"checkExternalNodes":      onlyHandles,
	"finalizeExternalNodes":   onlyHandles,
	"connectExternalNodes":    onlyHandles,
}

// The NATS operator previews by running its steps dry. A step counts only if status.Preview reads its result.
var (
	mayBlock = coverage{by: "r.Blocker"}
	rendered = coverage{by: "r.Rendered"}
)

var natsSteps = map[string]coverage{
	"observeServers":        {by: "r.Servers"},
	"awaitNewerOperator":    mayBlock,
	"guardDeletion":         {by: "r.Deletion"},
	"startScaledServers":    {by: "r.Started"},
	"syncAccounts":          {by: "r.Accounts"},
	"revokeLogins":          {by: "r.Accounts"},
	"narrowNetwork":         {by: "r.Narrowed"},
	"withdrawClientCAs":     {by: "r.CAReload"},
	"repairReplicas":        {by: "previewRepair"},
	"ensureCertificates":    {by: "r.Waiting"},
	"syncWorkloads":         {by: "r.Workload"},
	"compareStorageClasses": {by: "r.Expansion"},
	"expandPVCs":            {by: "r.Expansion"},
	"reloadServers":         {by: "r.Reload"},
	"prepareRollout":        {by: "r.Unschedulable"},
	"removeServer":          {by: "r.Removal"},
	"rollOut":               {by: "r.Restarts"},
	"restartForCredentials": {by: "r.Credentials"},
	"awaitResume":           {by: "previewSuspension"},

	"reclaimObjects":     mayBlock,
	"resolveTrust":       mayBlock,
	"resolveLinks":       mayBlock,
	"readExtraConfig":    mayBlock,
	"readExtraFiles":     mayBlock,
	"readEncryptionKeys": mayBlock,
	"checkSpec":          mayBlock,
	"ensureSystemUsers":  mayBlock,
	"awaitTakeover":      mayBlock,
	"prepareRenderInput": rendered,
	"renderSpec":         rendered,

	"revokeLeafRemotes":  {exempt: "it only closes the remotes that a withdrawn grant or the edit itself removes"},
	"followIsolation":    {exempt: "it stops no server, and plan itself names the listeners that stay closed"},
	"cancelDeletion":     {exempt: "it keeps the servers of a deleted cluster running"},
	"moveLeaders":        {exempt: "it follows damage, and stops no server"},
	"verifyFiles":        {exempt: "it only reads the files of running servers"},
	"recoverServers":     {exempt: "it follows the loss of a Node, and its request then appears as a replacement"},
	"restartStuckServer": {exempt: "it follows a fault of the server, whatever the edit"},
	"renewCertificates":  {exempt: "it follows the clock, and restartForCredentials reports the restart"},

	"restartUncheckedServer": {exempt: "it follows a change of the disk, whatever the edit"},

	"observeLinks":         onlyReads,
	"reportLostServers":    onlyReads,
	"recordEncryptionKeys": onlyRecords,
	"syncBudget":           onlyEvictions,
}

func TestPlanAccountsForEveryGarageStep(t *testing.T) {
	const controller = "internal/garage/cluster/controller"

	for _, problem := range unaccounted(stepsOf(t, controller), usedByPreview(t, controller), garageSteps) {
		t.Error(problem)
	}
}

func TestPlanAccountsForEveryNATSStep(t *testing.T) {
	steps := stepsOf(t, "internal/nats/cluster/controller")

	for _, problem := range unaccounted(steps, usedByPreview(t, "internal/nats/cluster/status"), natsSteps) {
		t.Error(problem)
	}
}

// A drain that ends a replacement or a retirement cannot be previewed as a whole, so plan lists its gates by hand.
func TestPlanKnowsEveryGateThatRefusesADrain(t *testing.T) {
	const drain = "internal/garage/cluster/operation/drain"
	refusal := regexp.MustCompile(`(Gate\w+) += wait\.Gate\{\s*Name: "\w+", Reason: `) // it has no patience
	preview := read(t, "internal/garage/cluster/controller/preview.go")

	var gates [][]string
	for _, name := range files(t) {
		if path.Dir(name) == drain {
			gates = append(gates, refusal.FindAllStringSubmatch(read(t, name), -1)...)
		}
	}

	if len(gates) == 0 {
		t.Fatalf("found no gates in %s", drain)
	}
	for _, gate := range gates {
		if !strings.Contains(preview, "drain."+gate[1]) {
			t.Errorf("add drain.%s to lastingGates or roomGates in controller/preview.go", gate[1])
		}
	}
}

// unaccounted returns the differences between the steps, the names that the preview uses, and the table.
func unaccounted(steps, used map[string]bool, table map[string]coverage) (problems []string) {
	for _, step := range slices.Sorted(maps.Keys(steps)) {
		switch entry := table[step]; {
		case (entry.by == "") == (entry.exempt == ""):
			problems = append(problems, step+" must be either previewed or exempt in this file's table. "+
				"Preview it if an edit can make it restart, remove or refuse something")
		case entry.by != "" && !used[entry.by]:
			problems = append(problems, fmt.Sprintf("%s is previewed by %s, which Preview does not use", step, entry.by))
		}
	}

	for _, step := range slices.Sorted(maps.Keys(table)) {
		if !steps[step] {
			problems = append(problems, step+" is in the table, but no longer in order.go")
		}
	}
	return problems
}

// stepsOf returns the methods that order.go uses, that take a context, and that another file declares.
func stepsOf(t *testing.T, folder string) map[string]bool {
	t.Helper()
	functions := functionsOf(t, folder)
	used := map[string]bool{}
	for _, function := range functions {
		if function.file == "order.go" {
			maps.Copy(used, namesIn(function))
		}
	}

	steps := map[string]bool{}
	for _, function := range functions {
		parameters := function.Type.Params.List
		takesContext := len(parameters) > 0 && types.ExprString(parameters[0].Type) == "context.Context"
		if takesContext && function.file != "order.go" && used["r."+function.Name.Name] {
			steps[function.Name.Name] = true
		}
	}
	return steps
}

// usedByPreview returns the names in Preview, and in the functions named preview* or prepare* that it reaches.
func usedByPreview(t *testing.T, folder string) map[string]bool {
	t.Helper()
	functions := functionsOf(t, folder)
	used := map[string]bool{"Preview": true}
	for known := 0; known < len(used); {
		known = len(used)
		for _, function := range functions {
			name := function.Name.Name
			isPart := name == "Preview" || strings.HasPrefix(name, "preview") || strings.HasPrefix(name, "prepare")
			if isPart && used[name] {
				maps.Copy(used, namesIn(function))
			}
		}
	}
	return used
}

// A declaredFunction is a function or method, and the base name of its file.
type declaredFunction struct {
	*ast.FuncDecl
	file string
}

// functionsOf returns the functions of a package, without those of tests.
func functionsOf(t *testing.T, folder string) (functions []declaredFunction) {
	t.Helper()
	for _, name := range files(t) {
		if path.Dir(name) != folder || path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") {
			continue
		}

		file, err := parser.ParseFile(token.NewFileSet(), name, read(t, name), parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, declaration := range file.Decls {
			if function, isFunction := declaration.(*ast.FuncDecl); isFunction {
				functions = append(functions, declaredFunction{FuncDecl: function, file: path.Base(name)})
			}
		}
	}
	return functions
}

// namesIn returns the identifiers in the function's body, and its selectors such as "r.rollOut".
func namesIn(function declaredFunction) map[string]bool {
	names := map[string]bool{}
	ast.Inspect(function.Body, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.Ident:
			names[node.Name] = true
		case *ast.SelectorExpr:
			names[types.ExprString(node)] = true
		}
		return true
	})
	return names
}
