/** For the tests and benchmarks of other packages: a real S3 server, and a proxy that injects faults. */
export { CEPH_PROGRAMS, type CephServer, startCephServer } from "./s3/ceph-server.js";
export { type FaultProxy, startFaultProxy } from "./s3/fault-proxy.js";
export { startCompanyNetwork } from "./s3/company-network.js";
export { type Exchange, ImitatedProvider } from "./s3/imitated-provider.js";
