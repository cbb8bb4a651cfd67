/**
 * A client for programs that use Patina, in Node and in browsers, without dependencies:
 *
 *   const patina = connect(["https://worker-1:8080", "https://worker-2:8080"], { token, ca });
 *   const { endpoints } = await patina.endpoints("hello", { nearest: 3 });
 *   for await (const placement of patina.watch("hello")) configure(placement.endpoints);
 */
export {
  type CallOptions,
  type Client,
  connect,
  type ConnectOptions,
  type Patina,
  type Table,
  withOptions,
} from "./patina.js";
export { PatinaError } from "./patina-error.js";
export type { Endpoint, EndpointList, Placement, PlacedRegion } from "./placement.js";
export type { EndpointsOptions, ResolveOptions } from "./resolving.js";
