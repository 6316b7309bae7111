package progress

// "make demo" consists of two programs: tools/dev compiles a demo, and then runs it. They share these values.
const (
	// DemoSteps is the number of steps of every demo.
	DemoSteps = 6
	// DemoBuildSteps is the number of steps that have finished when the compiled demo starts.
	DemoBuildSteps = 2
	// DemoExitNoCluster is the exit code of a demo that could not start the local cluster.
	DemoExitNoCluster = 3
)
