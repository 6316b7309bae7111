package observe

import "regexp"

var (
	// mapFailure matches Garage's error for an LMDB map that does not fit into the address space. The default of 1 TiB
	// does not fit on a kernel with 39-bit addresses.
	mapFailure = regexp.MustCompile(`OutOfMemory error while trying to open LMDB database`)
	// ipv6Failure matches EAFNOSUPPORT in the panic of the RPC listener, and in the error of any other listener.
	ipv6Failure = regexp.MustCompile(`Os \{ code: 97,|server exited with error: .*\(os error 97\)`)
)

// HostProblem returns the cause and the remedy if Garage exits because the kernel of its Kubernetes node does not
// support its configuration, and "" otherwise. The volumes of such a node need no repair.
func (n Node) HostProblem() string {
	crash := n.LastCrash()
	switch {
	case crash == nil:
		return ""
	case mapFailure.MatchString(crash.Message):
		return "the LMDB map does not fit into the address space; " +
			"set spec.database.lmdbMapSize of the GarageCluster to a smaller size, such as 64Gi"
	case ipv6Failure.MatchString(crash.Message):
		return "IPv6 is disabled on its Kubernetes node; in the GarageCluster, set spec.network.rpcBindAddress and " +
			"the bindAddress of s3Api, admin, webApi and any k2vApi to 0.0.0.0:<port>"
	}
	return ""
}
