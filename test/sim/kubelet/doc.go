// Package kubelet simulates the parts of Kubernetes that a bare API server lacks, so that the operators can be tested
// against real NATS and Garage processes. For one namespace, it provides the StatefulSet controller, the scheduler, the
// kubelet with probes and hooks, DNS for headless Services, PVC expansion and garbage collection.
//
// Processes, data, signals and connections are real. Pod termination (preStop, SIGTERM, then SIGKILL after the grace
// period), DNS publication and the modes of ConfigMap and Secret files follow Kubernetes. The differences are:
//
//   - Each Pod gets a new address in 127.0.0.0/8, so servers keep their usual ports. nats-server is bound to it with
//     command-line flags, and Garage by rewriting garage.toml.
//   - Each server runs in a chroot with its volumes and an /etc/hosts in place of cluster DNS. TLS host name
//     verification works. ConfigMap and Secret changes arrive within a second.
//   - A process gets its Pod's hostname only if the tests run as root.
//   - A Pod with restartPolicy Never runs Options.Job, which can read PVCs that other Pods use.
//   - Only the server container runs; the others are reported as ready. Init containers, security contexts, resource
//     limits and NetworkPolicies have no effect. fsGroup affects only ConfigMap and Secret file modes.
//   - A StatefulSet starts, stops and updates all its Pods at once.
//   - PVCs bind immediately to a directory with no size limit. Expansion takes half a second and passes through
//     FileSystemResizePending. StorageClasses matter only to API server admission.
//   - A crashed server restarts immediately the first time, then after 1, 2 and 4 seconds.
//   - Foreground deletion is not supported. An orphan deletion finishes only if the owner has a dependent.
package kubelet
