/**
 * Even if Consul and Patina list the same instances, a migration can break clients. This file describes two such risks
 * for `patina consul compare`: Consul features that are in use and that Patina lacks, and data that could not be
 * compared because Consul's ACLs hide it.
 */
import { z } from "zod";
import { listedCheck, listedService } from "../follow/agent-state.ts";
import { BLIND_SPOT } from "../follow/blind-spots.ts";
import { unsupportedFieldsIn } from "../follow/unsupported-fields.ts";
import type { Difference } from "./differences.ts";

export const nodeShape = z.looseObject({
  Node: z.string(),
  Address: z.string(),
  Meta: z.record(z.string(), z.string()).nullish(),
});
export const entryShape = z.object({ Node: nodeShape, Service: listedService, Checks: z.array(listedCheck.loose()) });
export type Entry = z.output<typeof entryShape>;

export const queryShape = z.object({
  ID: z.string(),
  Name: z.string(),
  Service: z.object({ Service: z.string() }),
  Template: z.object({ Type: z.string() }).optional(),
});

/** For each kind of list, the ACL rule that a token needs in order to see all of it. */
const RULES = {
  services: 'service_prefix ""',
  nodes: 'node_prefix ""',
  queries: 'query_prefix ""',
  namespaces: 'namespace_prefix ""',
  partitions: "operator",
};
export type Listable = keyof typeof RULES;

/** Only this much of an unnamed query's id is shown, because anyone who knows the whole id can run the query. */
const QUERY_ID_CHARS = 8;

function unsupported(name: string, reason: string, more: Partial<Difference> = {}): Difference {
  return {
    name,
    service: "",
    node: "",
    id: "",
    field: "unsupported",
    consul: "present",
    patina: "absent",
    reason,
    ...more,
  };
}

/**
 * Reports the fields that are set in Consul and that Patina does not return. Each is reported once rather than for each
 * instance, so that a deploy does not change the list. `region` is the value that Patina's nodes have for the metadata
 * key `region`.
 */
export function unsupportedFieldDifferences(entries: readonly Entry[], region: string | undefined): Difference[] {
  const differences = entries.flatMap(({ Node, Service, Checks }) => {
    const service = Service.Service.toLowerCase();
    const node = Node.Node;
    // A proxy or gateway is left out as a whole, so its other fields do not matter.
    const serviceFields = unsupportedFieldsIn("service", Service.Kind === "" ? Service : { Kind: Service.Kind });
    const serviceDifferences = [...serviceFields, ...Checks.flatMap((it) => unsupportedFieldsIn("check", it))].map(
      ({ field, key, why }) =>
        unsupported(`${field}:${service}${key === undefined ? "" : `:${key}`}`, why, { service, node, id: Service.ID }),
    );
    // Patina's nodes have the metadata key `region` too, so that key is not lost if its value is the same.
    const nodeDifferences = unsupportedFieldsIn("node", Node)
      .filter(({ field, key }) => !(field === "Meta" && key === "region" && Node.Meta?.[key] === region))
      .map(({ field, key, why }) => unsupported(`Node${field}:${key ?? node}`, `set on ${node}, but ${why}`, { node }));
    return [...serviceDifferences, ...nodeDifferences];
  });
  return [...new Map(differences.map((it) => [it.name, it])).values()];
}

/**
 * Reports the prepared queries for the `wanted` services. Templates are always reported, because they can select any
 * service.
 */
export function preparedQueries(
  queries: readonly z.output<typeof queryShape>[],
  wanted: ReadonlySet<string> | undefined,
): Difference[] {
  return queries.flatMap(({ ID, Name, Service, Template }) => {
    const service = Service.Service.toLowerCase();
    if (wanted !== undefined && !Template?.Type && !wanted.has(service) && !wanted.has(Name.toLowerCase())) return [];
    const why = `Patina ignores this prepared query${Template?.Type ? " template" : ""}, and answers NAME.query.consul with any instance of the service NAME`;
    return unsupported(`query:${Name || ID.slice(0, QUERY_ID_CHARS)}`, why, { service });
  });
}

/** Reports each namespace or partition other than the default. */
export function nonDefaultScopeDifferences(
  kind: "namespace" | "partition",
  spaces: readonly { readonly Name: string }[],
): Difference[] {
  const why = `Patina has only the default ${kind}, so this one was not compared`;
  return spaces.flatMap(({ Name }) => (Name === "default" ? [] : unsupported(`${kind}:${Name}`, why)));
}

/** Reports a list that Consul's ACLs may have filtered. */
export function hiddenListDifference(what: Listable): Difference {
  const why = `Consul does not confirm that your token sees all ${what}. It needs read access to ${RULES[what]}, without exceptions`;
  return unsupported(`hidden:${what}`, why, { field: "hidden", consul: "unknown" });
}

/**
 * Reports a registrar that cannot see all of its host's Consul services. Even if the catalogs agree now, it may miss
 * the next service.
 */
export function blindSpotDifferences(node: string, problems: readonly string[]): Difference[] {
  const reasons = problems.flatMap((it) => (it.startsWith(BLIND_SPOT) ? it.slice(BLIND_SPOT.length) : []));
  return reasons.map((why) => unsupported(`registrar:${node}`, why, { node, field: "hidden", consul: "unknown" }));
}
