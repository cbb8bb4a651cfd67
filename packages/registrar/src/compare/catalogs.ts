/**
 * Implements `patina consul compare`, which shows before a migration whether clients would get the same instances from
 * Patina as from Consul. It reads a Consul datacenter and a Patina region through the same Consul API routes. Services
 * that differ are read again for a while, so that mere replication lag is not reported.
 */
import type { PatinaClient } from "@patina/api/client";
import { AppError } from "@patina/base";
import { defaultPort } from "@patina/consul-protocol";
import { API } from "@patina/contract";
import { formatAddress, isIpv4, isIpv6, isReservedTag, parseAddress, reportIn } from "@patina/endpoints";
import { persistentFindings, mapLimited } from "@patina/operator";
import { addressesOfName } from "@patina/system";
import { z } from "zod";
import { isPlain } from "../follow/agent-state.js";
import { ANY_NAME, type ConsulApi, TOKEN_HINT } from "../follow/consul-api.js";
import { Datacenter } from "./datacenter.js";
import { type Difference, differencesOf, type Instance, isNamedBy } from "./differences.js";
import { blindRegistrar, type Entry, entryShape, nodeShape, unsupportedFieldDifferences } from "./unsupported.js";

/** A Consul agent accepts 200 connections from one address, and other clients on this host need some of them. */
const READS_AT_ONCE_MAX = 8;
/** Selects what each worker's registrar for Consul has reported with its lease, unless that lease has expired. */
const REGISTRAR_REPORTS_SQL =
  "SELECT worker, report FROM _patina_rows__patina_registrars WHERE source = 'consul' AND NOT lapsed";

const namesShape = z.record(z.string(), z.unknown());
const entriesShape = z.array(entryShape);
type Read = Datacenter["read"];

/** The Consul datacenter and the Patina region to compare. */
export interface Pair {
  readonly consul: ConsulApi;
  readonly datacenter: string;
  /** A client for an agent of the region, or undefined if no region corresponds to the datacenter. */
  readonly region: PatinaClient | undefined;
  /** Leaves out Patina's machines on hosts that Consul does not know. */
  readonly isOfConsulNodes: boolean;
  /** Patterns for the names of differences that the operator accepts. */
  readonly accept: readonly string[];
}

export interface Compared {
  /** The number of services on either side. */
  readonly services: number;
  /** The number of instances that are healthy in Consul. */
  readonly instances: number;
  readonly differences: readonly Difference[];
  readonly accepted: readonly Difference[];
  /** The services that were asked for, and that neither side has. */
  readonly unknown: readonly string[];
}

/** The result of one comparison. `uncarried` has the fields in Consul that Patina does not support. */
type Round = Omit<Compared, "accepted"> & { readonly uncarried: readonly Difference[] };

export async function datacentersOf(consul: ConsulApi): Promise<string[]> {
  return consul.read("/v1/catalog/datacenters", z.array(z.string()));
}

/**
 * Throws `consul-refused` unless the token may read the services. Consul silently omits unreadable ones, and if the
 * registrars use the same token, Patina lacks them too, so the comparison would wrongly succeed.
 */
export async function assertMayRead(consul: ConsulApi, only: readonly string[]): Promise<void> {
  for (const name of only.length === 0 ? [ANY_NAME] : only) {
    if (await consul.mayRead(name)) continue;
    const what = only.length === 0 ? "all services" : `the service ${name}`;
    throw new AppError("consul-refused", `Consul's token may not read ${what}`, { hint: TOKEN_HINT });
  }
}

/**
 * Compares the services in `only`, or all services if it is empty. Instances count as different once they have differed
 * for `withinMs`.
 */
export async function compareCatalogs(pair: Pair, only: readonly string[], withinMs: number): Promise<Compared> {
  const requestedServices = only.length === 0 ? undefined : new Set(only.map((name) => name.toLowerCase()));
  const datacenter = new Datacenter(pair.consul, pair.datacenter);
  const isAccepted = (it: Difference): boolean => pair.accept.some((pattern) => isNamedBy(pattern, it));
  // The first round reads the requested services, and each later round reads only those that still differ.
  let wanted = requestedServices;
  const keyOf = ({ service, node, id, field }: Difference): string => JSON.stringify([service, node, id, field]);
  const { uncarried, ...found } = await persistentFindings<Round>(
    {
      check: async () => {
        const compared = await compareOnce(pair, datacenter.read, wanted);
        wanted = new Set(compared.differences.map(({ service }) => service));
        return compared;
      },
      // Keep the first round's counts, and only the differences that every round has found.
      intersect: (before, now) => {
        const earlier = new Set(before.differences.map(keyOf));
        return { ...before, differences: now.differences.filter((it) => earlier.has(keyOf(it))) };
      },
      isCertain: ({ differences }) => differences.length === 0,
    },
    withinMs,
  );
  const reports = (await pair.region?.query(REGISTRAR_REPORTS_SQL))?.rows ?? [];
  const allDifferences = [
    ...found.differences,
    ...uncarried,
    ...(await datacenter.unsupported(requestedServices)),
    ...reports.flatMap(([worker, report]) => blindRegistrar(String(worker), reportIn(String(report)).problems)),
  ];
  return {
    ...found,
    differences: allDifferences.filter((it) => !isAccepted(it)),
    accepted: allDifferences.filter(isAccepted),
  };
}

/** Reads and compares both sides once. `wanted` has service names in lower case, or is undefined for all services. */
async function compareOnce(pair: Pair, atConsul: Read, wanted: ReadonlySet<string> | undefined): Promise<Round> {
  const { region } = pair;
  const [consulEntries, patinaEntries, workers] = await Promise.all([
    entriesAt(atConsul, wanted),
    region === undefined ? [] : entriesAt(readerOf(region), wanted),
    region?.call(API.listWorkers, { query: { details: true } }),
  ]);
  // `theirs` and `ours` are the entries of Consul and of Patina that are compared. `isPlain` leaves out the proxies and
  // gateways of Consul's service mesh.
  const theirs = consulEntries.filter(({ Service }) => isPlain(Service));
  const nodes = pair.isOfConsulNodes ? await atConsul("/v1/catalog/nodes", z.array(nodeShape), "nodes") : undefined;
  const consulHosts = new Set(nodes?.flatMap(namesOf));
  const ours = patinaEntries.filter(
    ({ Node }) => nodes === undefined || namesOf(Node).some((name) => consulHosts.has(name)),
  );
  const ips = await ipsOfNames(ours, new Set(theirs.map(hostOf)));
  const inConsul = theirs.map((it) => instanceOf(it, hostOf(it)));
  const inPatina = ours.map((it) => instanceOf(it, ips.get(hostOf(it)) ?? hostOf(it)));
  const services = new Set([...inConsul, ...inPatina].map(({ service }) => service));
  return {
    services: services.size,
    unknown: [...(wanted ?? [])].filter((name) => !services.has(name)),
    instances: inConsul.filter(({ failure }) => failure === undefined).length,
    differences: differencesOf(inConsul, inPatina, workers && (workers.details ?? [])),
    uncarried: unsupportedFieldDifferences(consulEntries, workers?.region),
  };
}

/** Returns a function that reads Consul's routes from a Patina agent. */
function readerOf(client: PatinaClient): Read {
  return async (request, shape) => {
    const { status, body } = await client.call(API.relayConsul, { query: { request } });
    if (status !== 200) throw new AppError("region-unreachable", `${client.url} cannot list its services: ${body}`);
    return shape.parse(JSON.parse(body));
  };
}

async function entriesAt(read: Read, wanted: ReadonlySet<string> | undefined): Promise<Entry[]> {
  // The last argument of `read` names the list to report as hidden if ACLs have filtered the response. Hidden services
  // matter only if all services are compared.
  const names = Object.keys(
    await read("/v1/catalog/services", namesShape, wanted === undefined ? "services" : undefined),
  );
  const lists = await mapLimited(
    names.filter((name) => name !== "consul" && (wanted?.has(name.toLowerCase()) ?? true)),
    // Consul also returns services whose names differ only in case. Filter them out, so that none is counted twice.
    async (name) =>
      (await read(`/v1/health/service/${encodeURIComponent(name)}`, entriesShape, "nodes")).filter(
        ({ Service }) => Service.Service === name,
      ),
    READS_AT_ONCE_MAX,
  );
  return lists.flat();
}

/**
 * Resolves Patina's host names to the IP addresses that Consul has, because a worker may advertise a name where
 * Consul's node has an address.
 */
async function ipsOfNames(
  ours: readonly Entry[],
  theirs: ReadonlySet<string>,
): Promise<Map<string, string | undefined>> {
  const names = [...new Set(ours.map(hostOf))].filter((host) => !theirs.has(host) && !isIpv4(host) && !isIpv6(host));
  return new Map(
    await mapLimited(
      names,
      async (name) => [name, (await addressesOfName(name)).find((ip) => theirs.has(ip))] as const,
    ),
  );
}

function namesOf({ Node, Address }: Entry["Node"]): string[] {
  return [Node.toLowerCase(), Address];
}

function hostOf({ Node, Service }: Entry): string {
  const host = Service.Address || Node.Address;
  return parseAddress(host)?.host ?? host; // Normalise a name as Patina's rows do: lower case, without a trailing dot.
}

function instanceOf({ Node, Service, Checks }: Entry, host: string): Instance {
  const worst = ["critical", "warning"].flatMap((status) => Checks.find((it) => it.Status === status) ?? [])[0];
  return {
    service: Service.Service.toLowerCase(),
    spelling: Service.Service,
    node: Node.Node,
    id: Service.ID,
    address: formatAddress(host, Service.Port || defaultPort(Service.Ports)),
    tags: (Service.Tags ?? []).filter((tag) => !isReservedTag(tag)).sort(),
    weight: Service.Weights?.Passing ?? 1,
    meta: Service.Meta ?? {},
    // `serfHealth` is Consul's built-in check that a node's agent is alive.
    isNodeDown: Checks.some(({ CheckID, Status }) => CheckID === "serfHealth" && Status === "critical"),
    failure: worst && { status: worst.Status, text: `${worst.Name}: ${worst.Output || worst.Notes}`.trim() },
  };
}
