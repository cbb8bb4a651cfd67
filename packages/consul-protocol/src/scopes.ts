/**
 * Detects Consul requests that select a scope that Patina does not have: a peer cluster, a sameness group, or a
 * namespace or partition other than the default. Patina has only the default namespace of the local cluster. If it
 * ignored `?ns=staging`, for example, the client would silently get the wrong services.
 */
import type { HonoRequest } from "hono";

interface Scope {
  readonly parameters: readonly string[];
  /** As in Consul, a parameter overrides the header. */
  readonly header?: string;
  /** The values that select Patina's own services. */
  readonly own: readonly string[];
  readonly why: string;
}

export const SCOPES: Readonly<Record<"peer" | "group" | "namespace" | "partition", Scope>> = {
  peer: { parameters: ["peer"], own: [], why: "Patina has no cluster peering" },
  group: { parameters: ["sameness-group"], own: [], why: "Patina has no sameness groups" },
  namespace: {
    parameters: ["ns", "namespace"],
    header: "X-Consul-Namespace",
    own: ["default", "*"],
    why: "Patina has only the default namespace",
  },
  partition: {
    parameters: ["partition", "ap"],
    header: "X-Consul-Partition",
    own: ["default"],
    why: "Patina has only the default partition",
  },
};

/**
 * Returns each unsupported scope that a request selects. `part` names the parameter or header, for use in a message.
 */
export function foreignScopes(request: HonoRequest): { readonly part: string; readonly why: string }[] {
  return Object.values(SCOPES).flatMap((scope) => {
    if (scope === SCOPES.namespace && request.path === "/v1/catalog/nodes") return []; // Nodes belong to no namespace.
    const { parameters, header, own, why } = scope;
    const parameter = parameters.find((name) => request.query(name));
    const value = parameter === undefined ? header && request.header(header) : request.query(parameter);
    if (!value || own.includes(value.toLowerCase())) return [];
    return { part: parameter === undefined ? `the header "${header}"` : `the parameter "${parameter}"`, why };
  });
}
