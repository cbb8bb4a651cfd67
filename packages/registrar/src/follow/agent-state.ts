/** Turns the services and checks of Consul's agent into a listing. */
import { isDeepStrictEqual } from "node:util";
import { messageOf, quoted } from "@patina/base";
import { defaultPort, readService } from "@patina/consul-protocol";
import { z } from "zod";
import type { Found, Listing } from "../listing.js";
import { uncarriedIn } from "./uncarried.js";

/** It keeps the other fields, so that they can be reported. */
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
  /** Undefined for one that no row can stand for. */
  readonly service?: Found;
  readonly maintenance?: string;
  readonly problems: readonly string[];
}

/** By id. */
export type Entries = ReadonlyMap<string, Entry>;

const MAINTENANCE = /^_(node|service)_maintenance/;

/** Connect's proxies and gateways are of no use without the mesh, and neither is Consul's entry for its servers. */
export function isPlain({ Kind, Service }: ListedService): boolean {
  return Kind === "" && Service !== "consul";
}

/** A check without a service counts for all. */
export function entriesOf(services: readonly ListedService[], checks: readonly ListedCheck[]): Entries {
  const byService = new Map<string, ListedCheck[]>();
  for (const check of checks.toSorted((a, b) => (a.CheckID < b.CheckID ? -1 : 1)))
    byService.set(check.ServiceID, [...(byService.get(check.ServiceID) ?? []), check]);
  const checksOf = (id: string): ListedCheck[] => [id, ""].flatMap((it) => byService.get(it) ?? []);
  return new Map(services.filter(isPlain).map((it) => [it.ID, entryOf(it, checksOf(it.ID))]));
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
    const carried = { ID, Name, Address, Port: Port || defaultPort(Ports), Tags, Meta, Weights };
    const { service, unfollowed } = readService(carried, "request");
    const ignored = uncarriedIn("service", listed).map(
      ({ field, key, why }) => `${quoted(key === undefined ? field : `${field}.${key}`)} is ignored: ${why}`,
    );
    const problems = [...unfollowed, ...ignored].map((text) => `service ${ID}: ${text}`);
    return { service: { ...service, results }, problems, ...(maintenance !== undefined && { maintenance }) };
  } catch (thrown) {
    return { problems: [`service ${ID} is left out: ${messageOf(thrown)}`] };
  }
}

/** Every reader of the region sees an output, so it lacks the password and the query of a URL. */
function withoutSecrets(output: string): string {
  return output.replaceAll(/(https?:\/\/)(?:[^\s/]*@)?([^\s?"]*)(?:\?[^\s"]*[^\s":])?/g, "$1$2");
}

/** An output may differ with every run of its check, which is no change. */
export function isAlike(a: Entry | undefined, b: Entry | undefined): boolean {
  const outline = (it: Entry | undefined): unknown => {
    const results = it?.service?.results?.map(({ name, status, output }) => [name, status, output === ""]);
    return it && { ...it, service: { ...it.service, results } };
  };
  return isDeepStrictEqual(outline(a), outline(b));
}

/**
 * Consul lists services and checks apart, and a reload takes both away for a moment. So one look may show a failing service without its
 * check, or none at all. A service changes only where two looks agree.
 */
export function agreed(known: Entries, first: Entries, second: Entries): Entries {
  const ids = new Set([...known.keys(), ...second.keys()]);
  return new Map(
    [...ids].flatMap((id) => {
      const entry = (isAlike(first.get(id), second.get(id)) ? second : known).get(id);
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
