/**
 * The client library for applications that use Patina. It runs in Node.js and in browsers, and has no dependencies:
 *
 *   const patina = connect(["https://worker-1:8080", "https://worker-2:8080"], { token, ca });
 *   const hello = await followApp(patina, "hello");
 *   const machine = hello.pick(); // For each request.
 *
 * The client fails over between agents, and chooses a machine for each request. The package is published, so it must
 * not import other packages, or remove anything that a release has exported.
 */
export { followApp, type FollowedApp, type LiveApp } from "./followed-app.ts";
export { holdLease, type Lease, type LeaseOptions } from "./lease.ts";
export {
  type CallOptions,
  type Client,
  connect,
  type ConnectOptions,
  type Patina,
  type Table,
  withOptions,
} from "./patina.ts";
export { PatinaError } from "./patina-error.ts";
export type { Endpoint, EndpointList, Placement, PlacedRegion } from "./placement.ts";
export type { EndpointsOptions, ResolveOptions, WatchOptions } from "./resolving.ts";
export { sql, transact, type Transaction } from "./transactions.ts";
export type { Statement } from "./values.ts";
