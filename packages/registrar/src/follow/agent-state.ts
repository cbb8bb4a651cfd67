/**
 * With `--from-consul`, the registrar mirrors the services of the host's real Consul agent. This file converts that
 * agent's lists of services and checks to the registrar's own form. Consul keeps running the checks, so only their
 * results are copied.
 */
import { isDeepStrictEqual } from "node:util";
import { messageOf, quoted } from "@patina/base";
import { defaultPort, readService } from "@patina/consul-protocol";
import { z } from "zod";
import type { DiscoveredService, Listing } from "../listing.ts";
import { unsupportedFieldsIn } from "./unsupported-fields.ts";

/** A service as Consul lists it. Unknown fields are kept, so that they can be reported as ignored. */
export const listedService = z.looseObject({
  ID: z.string(),
  Service: z.string(),
  Kind: z.string().default(""),
  Address: z.string().default(""),
  Port: z.number().default(0),
  Ports: z.unknown().optional(),
  Tags: z.array(z.string()).nullish(),
  Meta: z.record(z.string(), z.string()).nullish(),
  Weights: z.object({ Passing: z.number() }).nullish(),
});

export const listedCheck = z.object({
  Node: z.string().optional(),
  CheckID: z.string(),
  ServiceID: z.string().default(""),
  Name: z.string().default(""),
  Status: z.string(),
  Notes: z.string().default(""),
  Output: z.string().default(""),
});

export type ListedService = z.output<typeof listedService>;
export type ListedCheck = z.output<typeof listedCheck>;

/** One service of Consul. */
export interface Entry {
  /** Undefined if Patina cannot represent the service. `problems` then says why. */
  readonly service?: DiscoveredService;
  /** The reason for maintenance mode, if the service or its node is in that mode. */
  readonly maintenance?: string;
  readonly problems: readonly string[];
}

/** The entries by service id. */
export type Entries = ReadonlyMap<string, Entry>;

/** Consul represents maintenance mode as a check with such an id, and puts the reason in the check's `Notes`. */
const MAINTENANCE = /^_(node|service)_maintenance/;

/** Leaves out Connect's proxies and gateways, which are useless without the mesh, and Consul's own servers. */
export function shouldMirror({ Kind, Service }: ListedService): boolean {
  return Kind === "" && Service !== "consul";
}

/** Combines each service with its checks. A check without a service id applies to all services. */
export function entriesOf(services: readonly ListedService[], checks: readonly ListedCheck[]): Entries {
  const byService = new Map<string, ListedCheck[]>();
  for (const check of checks.toSorted((a, b) => (a.CheckID < b.CheckID ? -1 : 1)))
    byService.set(check.ServiceID, [...(byService.get(check.ServiceID) ?? []), check]);
  const checksOf = (id: string): ListedCheck[] => [id, ""].flatMap((it) => byService.get(it) ?? []);
  return new Map(services.filter(shouldMirror).map((it) => [it.ID, entryOf(it, checksOf(it.ID))]));
}

function entryOf(listed: ListedService, checks: readonly ListedCheck[]): Entry {
  const { ID, Service: Name, Address, Port, Ports, Tags, Meta, Weights } = listed;
  const maintenance = checks.find(({ CheckID }) => MAINTENANCE.test(CheckID))?.Notes;
  const results = checks
    .filter(({ CheckID, Status }) => Status !== "passing" && !MAINTENANCE.test(CheckID))
    .map(({ CheckID, Name: name, Status, Output }) => ({
      name: name || CheckID,
      status: Status === "warning" ? ("warning" as const) : ("critical" as const),
      output: withoutSecrets(Output),
    }));
  try {
    const supportedFields = { ID, Name, Address, Port: Port || defaultPort(Ports), Tags, Meta, Weights };
    const { service, unfollowed: warnings } = readService(supportedFields, "request");
    const ignored = unsupportedFieldsIn("service", listed).map(
      ({ field, key, why }) => `${quoted(key === undefined ? field : `${field}.${key}`)} is ignored: ${why}`,
    );
    const problems = [...warnings, ...ignored].map((text) => `service ${ID}: ${text}`);
    return { service: { ...service, results }, problems, ...(maintenance !== undefined && { maintenance }) };
  } catch (thrown) {
    return { problems: [`service ${ID} is left out: ${messageOf(thrown)}`] };
  }
}

/**
 * Removes passwords and queries from the URLs in a check's output, which anyone with read access to the region can see.
 */
function withoutSecrets(output: string): string {
  return output.replaceAll(/(https?:\/\/)(?:[^\s/]*@)?([^\s?"]*)(?:\?[^\s"]*[^\s":])?/g, "$1$2");
}

/** A check's output may differ on every probe, so this compares only whether the output is empty. */
export function equalsIgnoringOutputText(a: Entry | undefined, b: Entry | undefined): boolean {
  const outline = (it: Entry | undefined): unknown => {
    const results = it?.service?.results?.map(({ name, status, output }) => [name, status, output === ""]);
    return it && { ...it, service: { ...it.service, results } };
  };
  return isDeepStrictEqual(outline(a), outline(b));
}

/**
 * Updates the `known` entries, but only where two consecutive polls agree. Consul lists services and checks in separate
 * requests, and a reload briefly removes both. A single poll may therefore miss a service, or show a failing service
 * without its check.
 */
export function updateWherePollsAgree(known: Entries, first: Entries, second: Entries): Entries {
  const ids = new Set([...known.keys(), ...second.keys()]);
  return new Map(
    [...ids].flatMap((id) => {
      const entry = (equalsIgnoringOutputText(first.get(id), second.get(id)) ? second : known).get(id);
      return entry === undefined ? [] : [[id, entry] as const];
    }),
  );
}

export function listingOf(entries: Entries): Listing {
  const all = [...entries];
  return {
    services: all.flatMap(([, { service }]) => service ?? []),
    maintenance: new Map(
      all.flatMap(([id, { maintenance }]) => (maintenance === undefined ? [] : [[id, maintenance]])),
    ),
    problems: all.flatMap(([, { problems }]) => problems),
  };
}
