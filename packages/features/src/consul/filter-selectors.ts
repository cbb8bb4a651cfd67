/**
 * Finds the values that a selector in a Consul filter refers to, within one JSON document of a response. For example,
 * `Service.Meta.env` selects one value, and `Checks.Status` selects the status of every check.
 */
import { ConsulError } from "@patina/consul-protocol";

/** Stands in for the parent field of a document's top-level fields. */
const TOP_LEVEL = "";
const TENANCY = { Namespace: "", Partition: "", PeerName: "" };
const SERVICE = { ...TENANCY, Kind: "", SocketPath: "" };
const PROXY = {
  DestinationServiceName: "",
  DestinationServiceID: "",
  LocalServiceAddress: "",
  LocalServicePort: 0,
  LocalServiceSocketPath: "",
  Upstreams: [],
};
/**
 * Fields that Consul omits from a response while they are empty, keyed by their parent field. A filter may still refer
 * to them, and then sees these values.
 */
const LEFT_OUT: ReadonlyMap<string, object> = new Map(
  Object.entries({
    [TOP_LEVEL]: SERVICE,
    Node: TENANCY,
    Checks: TENANCY,
    Service: SERVICE,
    Proxy: PROXY,
    ServiceProxy: PROXY,
    Connect: { Native: false },
    ServiceConnect: { Native: false },
    MeshGateway: { Mode: "" },
    Expose: { Checks: false, Paths: [] },
  }),
);

/** Splits `Service.Meta["a b"]` into the path `Service`, `Meta` and `a b`. */
export function parseSelector(selector: string): string[] {
  return [...selector.matchAll(/\["([^"]*)"\]|([^.[]+)/g)].map(([, quoted = "", name]) => name ?? quoted);
}

/**
 * Returns the values at `path`, descending into every element of a list. A missing field gets its value from
 * `LEFT_OUT`, and a missing key of a map such as `Meta` gives undefined. Any other unknown field is an error, because a
 * typo would otherwise match nothing and leave a proxy without servers.
 */
export function select(parent: unknown, path: readonly string[], parentField = TOP_LEVEL): unknown[] {
  const [name, ...rest] = path;
  if (name === undefined) return [parent];
  if (Array.isArray(parent)) return parent.flatMap((each) => select(each, path, parentField));
  const found = fieldOf(parent, name) ?? fieldOf(LEFT_OUT.get(parentField), name);
  if (found !== undefined) return select(found, rest, name);
  if (/(Meta|TaggedAddresses)$/.test(parentField)) return [undefined];
  throw invalid(`there is no field ${name}`);
}

function fieldOf(parent: unknown, name: string): unknown {
  const isThere = typeof parent === "object" && parent !== null && Object.hasOwn(parent, name);
  return isThere ? (parent as Record<string, unknown>)[name] : undefined;
}

/** Consul's error for an invalid filter. */
export function invalid(why: string): ConsulError {
  return new ConsulError(500, `Failed to create boolean expression evaluator: ${why}`);
}
