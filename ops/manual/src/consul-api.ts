/** The page that says what Patina does with each part of Consul's discovery API. */
import { BOUNDARY, type Entries, type Entry } from "@patina/consul-protocol";
import { code, page, table } from "./markdown.js";

const SECTIONS: Readonly<Record<keyof typeof BOUNDARY, readonly [title: string, introduction: string]>> = {
  serviceDefinition: [
    "Fields of a service registration",
    "The registrar accepts a service with a _reported_ or unknown field, and ignores that field. It names the field in its log and in " +
      "`patina status`. [Registering services](../use/register.md#fields-of-services-and-checks) has the limits and the defaults.",
  ],
  checkDefinition: [
    "Fields of a check registration",
    "A _refused_ field fails the whole registration with status 400, because a dead service would pass without its check. " +
      "`ID` and `ServiceID` are carried in a check that is registered on its own.",
  ],
  service: [
    "Fields of a service in the catalog",
    "In the catalog, an unsupported field is missing or has Consul's default value. `/v1/catalog/service/NAME` returns these fields with the prefix `Service`.",
  ],
  check: ["Fields of a check in the catalog", "The registrar lists the individual checks at `/v1/agent/checks`."],
  node: ["Fields of a node in the catalog", ""],
  lookupParameter: [
    "Lookup parameters",
    "These apply below `/v1/catalog/` and `/v1/health/`. A _refused_ parameter gets status 400 unless it is empty. " +
      "As in Consul, an unknown parameter is ignored.",
  ],
  agentParameter: [
    "Parameters of the local agent",
    "These apply at the registrar, below `/v1/agent/`. Those routes ignore namespaces and partitions. If a registration names one, " +
      "the registrar reports that, and lists the service in the default namespace.",
  ],
  requestHeader: ["Request headers", "A parameter overrides the header for the namespace or the partition."],
  responseHeader: ["Response headers", ""],
  dnsName: [
    "DNS names",
    "An _unanswered_ name gets NXDOMAIN, or SERVFAIL if you [set `dns.other_consul_names`](../operate/resolvers.md#consul-as-a-second-name-server). " +
      "Patina takes `consul.service.consul` and the name of a prepared query for apps, so they get NXDOMAIN with either setting unless such an app exists.",
  ],
};

export function consulApiPage(): string {
  const sections = Object.entries(SECTIONS).flatMap(([part, [title, introduction]]) => {
    const entries: Entries = BOUNDARY[part as keyof typeof BOUNDARY];
    return [`## ${title}`, introduction, table(["name", "support", "notes"], Object.entries(entries).map(rowOf))];
  });
  return page("Consul API support", "packages/consul-protocol/src/boundary.ts", [
    "This page lists what Patina does with each part of Consul's discovery API. It covers the fields, parameters and headers of version 1.35 " +
      "of Consul's Go client. [Coming from Consul](../integrate/consul.md) lists the routes and the differences in behaviour.",
    table(
      ["support", "meaning"],
      [
        ["carried", "It works as in Consul, apart from what the notes say."],
        ["harmless", "Patina ignores or replaces it, and callers still get the same machines."],
        ["unsupported", "A client that depends on it must change, or stay with Consul."],
      ],
    ),
    ...sections,
  ]);
}

function rowOf([name, { support, reaction, note }]: [string, Entry]): string[] {
  return [code(name), reaction === undefined ? support : `${support}, ${reaction}`, note];
}
