/** Nodes, services and checks in Consul's shapes. Clients crash on a missing field, so all are there. */
import { hash32 } from "@patina/base";
import { isIpv4, isIpv6 } from "@patina/endpoints";
import type { CheckStatus } from "./check.js";
import type { Service } from "./service.js";

/** A blocking query replaces the 0 by the index of the answer. */
export const INDEXES = { CreateIndex: 1, ModifyIndex: 0 } as const;

/** Traefik finds a machine's checks by this id and the service's, so it must differ between regions. */
export function nodeId(region: string, name: string): string {
  const hex = [0, 1, 2, 3]
    .map((seed) => (hash32(`${region}/${name}`, seed) >>> 0).toString(16).padStart(8, "0"))
    .join("");
  return hex.replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

/** The fields that `/v1/agent/services` shares with the catalog. */
export function registered({ id, app, tags, meta, host, port = 0 }: Omit<Service, "checks">) {
  return {
    ID: id,
    Service: app,
    Tags: tags,
    Address: host,
    TaggedAddresses: tagged(host, { Address: host, Port: port }),
    Meta: meta,
    Port: port,
    Weights: { Passing: 1, Warning: 1 },
    EnableTagOverride: false,
  };
}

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
    ServiceTags: tags,
    ...unused,
    ...INDEXES,
  };
}

export function tagged<T>(host: string, value: T): Record<string, T> {
  if (isIpv4(host)) return { lan_ipv4: value, wan_ipv4: value };
  return isIpv6(host) ? { lan_ipv6: value, wan_ipv6: value } : {};
}
