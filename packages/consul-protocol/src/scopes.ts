/** Finds the parts of a request that select services outside the default namespace of the local cluster, which is all that Patina has. */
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

/** `part` names the parameter or the header. */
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
