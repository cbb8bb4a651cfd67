/** The page that says what Patina does with each part of Consul's discovery API. */
import { BOUNDARY, type Entries, type Entry } from "@patina/consul-protocol";
import { code, page, table } from "./markdown.ts";

const SECTIONS: Readonly<Record<keyof typeof BOUNDARY, readonly [title: string, introduction: string]>> = {
  serviceDefinition: [
    "Fields of a service registration",
    "If a service registration has an unknown field, or a field marked _reported_, the registrar accepts the " +
      "service and ignores the field. The registrar names the ignored field in its log and in `patina status`. For " +
      "limits and defaults, see [Service definitions](services.md#fields-of-services-and-checks).",
  ],
  checkDefinition: [
    "Fields of a check registration",
    "If a check has a field marked _refused_, the registrar rejects the whole registration with status 400. " +
      "Ignoring the check instead would let a dead service appear healthy. `ID` and `ServiceID` work as in Consul " +
      "when you register a check separately from its service.",
  ],
  service: [
    "Fields of a service in the catalog",
    "Catalog responses either omit an unsupported field or give it Consul's default value. " +
      "`/v1/catalog/service/NAME` adds the prefix `Service` to these field names, as in `ServicePort`.",
  ],
  check: [
    "Fields of a check in the catalog",
    "To see a service's individual checks, request `/v1/agent/checks` from its registrar.",
  ],
  node: ["Fields of a node in the catalog", ""],
  lookupParameter: [
    "Lookup parameters",
    "The following parameters apply to the routes under `/v1/catalog/` and `/v1/health/`. If a parameter marked " +
      "_refused_ has a non-empty value, Patina rejects the request with status 400. Like Consul, Patina ignores " +
      "unknown parameters.",
  ],
  agentParameter: [
    "Parameters of the local agent",
    "The following parameters apply to the routes under `/v1/agent/`, which the registrar serves. These routes " +
      "ignore namespaces and partitions. If a registration specifies either, the registrar reports it, and lists " +
      "the service in the default namespace.",
  ],
  requestHeader: [
    "Request headers",
    "If a request sets its namespace or partition in both a header and a parameter, the parameter wins.",
  ],
  responseHeader: ["Response headers", ""],
  dnsName: [
    "DNS names",
    "A query for a name marked _unanswered_ gets NXDOMAIN, or SERVFAIL if you " +
      "[set `dns.other_consul_names`](../use/lookups.md#consul-as-a-second-name-server). That setting does " +
      "not affect `consul.service.consul` or the names of prepared queries. Patina treats those as app names, and " +
      "returns NXDOMAIN unless the app exists.",
  ],
};

export function consulApiPage(): string {
  const sections = Object.entries(SECTIONS).flatMap(([part, [title, introduction]]) => {
    const entries: Entries = BOUNDARY[part as keyof typeof BOUNDARY];
    return [`## ${title}`, introduction, table(["Name", "Support", "Notes"], Object.entries(entries).map(rowOf))];
  });
  return page("Consul API support", "packages/consul-protocol/src/boundary.ts", [
    "Use this page to check whether Patina supports the parts of Consul's discovery API that your clients use. It " +
      "covers the fields, parameters and headers in version 1.35 of Consul's Go client. For the supported routes " +
      "and the differences in behaviour, see [Coming from Consul](../integrate/consul.md).",
    "Reads of keys, sessions, events, prepared queries, coordinates, configuration entries, intentions and Connect " +
      "services find nothing. Writes to keys and sessions get status 404, as do `/v1/catalog/register` and " +
      "`/v1/agent/members`.",
    "Each entry on this page has one of three support levels:",
    table(
      ["Support", "Meaning"],
      [
        ["carried", "The feature works as in Consul, except as described in the notes."],
        ["harmless", "Patina ignores or replaces the feature, but clients still get the same machines."],
        ["unsupported", "A client that depends on the feature must be changed, or keep using Consul."],
      ],
    ),
    ...sections,
  ]);
}

function rowOf([name, { support, reaction, note }]: [string, Entry]): string[] {
  return [code(name), reaction === undefined ? support : `${support}, ${reaction}`, note];
}
