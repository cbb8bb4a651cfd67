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

/** In the result, `part` names the parameter or header that selects the scope, for use in a message. */
export function unsupportedScopesIn(request: HonoRequest): { readonly part: string; readonly why: string }[] {
  return Object.values(SCOPES).flatMap((scope) => {
    if (scope === SCOPES.namespace && request.path === "/v1/catalog/nodes") return []; // Nodes belong to no namespace.
    const selection = findSelection(request, scope);
    if (selection === undefined || scope.own.includes(selection.value.toLowerCase())) return [];
    return { part: selection.part, why: scope.why };
  });
}

/** Finds the first of a scope's parameters that has a value, or else its header. */
function findSelection(request: HonoRequest, scope: Scope): { part: string; value: string } | undefined {
  for (const parameter of scope.parameters) {
    const value = request.query(parameter);
    if (value) return { part: `the parameter "${parameter}"`, value };
  }
  if (scope.header === undefined) return undefined;
  const headerValue = request.header(scope.header);
  return headerValue ? { part: `the header "${scope.header}"`, value: headerValue } : undefined;
}
