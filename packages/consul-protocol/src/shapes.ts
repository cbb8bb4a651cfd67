/**
 * Builds the JSON objects for nodes, services and checks in Patina's Consul-compatible API. What Consul calls a
 * service's name is Patina's `app`. Some clients crash on a missing field, so the objects also include fields that mean
 * nothing in Patina, such as a check's `ExposedPort`.
 */
import { hash32 } from "@patina/base";
import { isReservedTag, weightOf, WEIGHTS } from "@patina/endpoints";
import type { CheckStatus } from "./check-schema.ts";
import { type Service, taggedAddressesFor } from "./service.ts";

/** The 0 is a placeholder, which the code for blocking queries replaces with the response's index. */
export const INDEXES = { CreateIndex: 1, ModifyIndex: 0 } as const;

/** Derives a node's UUID. It must differ between regions, because Traefik matches checks by node id and service id. */
export function nodeId(region: string, name: string): string {
  const hex = [0, 1, 2, 3]
    .map((seed) => (hash32(`${region}/${name}`, seed) >>> 0).toString(16).padStart(8, "0"))
    .join("");
  return hex.replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

/**
 * Builds the fields of a service that `/v1/agent/services` shares with the catalog. Patina keeps a service's weight in
 * a reserved tag, so the tag is hidden, and the weight is rounded to the whole number that Consul would have.
 *
 * `asRegistered` has the client's original values for fields that Patina ignores or rewrites. They are echoed, because
 * Nomad keeps re-registering a service for as long as they differ from what it sent.
 */
export function consulServiceFields(
  service: Omit<Service, "checks">,
  weight = weightOf({ tags: JSON.stringify(service.tags) }), // `weightOf` takes a database row, whose tags are JSON.
) {
  const { id, app, tags, meta, host, port = 0, warningWeight = WEIGHTS.usual, asRegistered } = service;
  return {
    ID: id,
    Service: app,
    Tags: asRegistered?.tags ?? tags.filter((tag) => !isReservedTag(tag)),
    Address: host,
    TaggedAddresses: { ...taggedAddressesFor(host, { Address: host, Port: port }), ...asRegistered?.taggedAddresses },
    Meta: meta,
    Port: port,
    Weights: { Passing: Math.max(1, Math.round(weight)), Warning: warningWeight },
    EnableTagOverride: asRegistered?.overridesTags ?? false,
  };
}

/** Builds a check as Consul lists it. Without `service`, it is a check of the node. */
export function checkOf(
  Node: string,
  CheckID: string,
  Status: CheckStatus,
  service?: Pick<Service, "id" | "app" | "tags">,
) {
  const { id = "", app = "", tags = [] } = service ?? {};
  const unused = { Notes: "", Output: "", Type: "", Interval: "", Timeout: "", ExposedPort: 0, Definition: {} };
  return {
    Node,
    CheckID,
    Name: `Service '${app}' check`,
    Status,
    ServiceID: id,
    ServiceName: app,
    ServiceTags: tags.filter((tag) => !isReservedTag(tag)),
    ...unused,
    ...INDEXES,
  };
}
