package env

// CompatVariable names the environment variable in which "make compat" lists the systems to test, such as
// "garage,nats". If it is set, the API server starts without CRDs, so that Helm can install them.
const CompatVariable = "HOLDFAST_COMPAT"

// Kubeconfig returns the contents of a kubeconfig file for the cluster administrator.
func (e *Env) Kubeconfig() []byte { return e.plane.KubeConfig }
