/** For the tests and benchmarks of other packages: real S3 servers, and a proxy that injects faults. */
export { CEPH_PROGRAMS, type CephServer, startCephServer } from "./s3/ceph-server.ts";
export type { S3Server } from "./s3/s3-server.ts";
export { type MinioServer, startGarageServer, startMinioServer, startSeaweedServer } from "./s3/self-hosted-servers.ts";
export { type FaultProxy, startFaultProxy } from "./s3/fault-proxy.ts";
export { startCompanyNetwork } from "./s3/company-network.ts";
export { type Exchange, type Habits, ImitatedProvider } from "./s3/imitated-provider.ts";
export { OBJECT_STORE_CASES } from "./object-store-suite.ts";
