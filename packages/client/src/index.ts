/**
 * A client for programs that use Patina, in Node and in browsers, without dependencies:
 *
 *   const patina = connect(["https://worker-1:8080", "https://worker-2:8080"], { token, ca });
 *   const placement = await patina.resolve("hello", { near: "iad" });
 *   for await (const placement of patina.watch("hello")) configure(placement.endpoints);
 */
export {
  type CallOptions,
  connect,
  type ConnectOptions,
  type Patina,
  type ResolveOptions,
  type Table,
  withOptions,
} from "./patina.js";
export { PatinaError } from "./patina-error.js";
export type { Endpoint, Placement, PlacedRegion } from "./placement.js";
