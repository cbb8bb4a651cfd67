/**
 * One round of `patina consul compare`, which checks that clients would get the same instances from Patina as from
 * Consul. A round reads both catalogs, leaves out the entries that should not be compared, writes the addresses of both
 * sides in the same form, and lists the differences. The caller repeats rounds to rule out replication lag.
 */
import type { PatinaClient } from "@patina/api/client";
import { API } from "@patina/contract";
import { isIpv4, isIpv6 } from "@patina/endpoints";
import { mapLimited } from "@patina/operator";
import { addressesOfName } from "@patina/system";
import { z } from "zod";
import { shouldMirror } from "../follow/agent-state.ts";
import { readEntries, hostOf, instanceOf, type Read, patinaReader } from "./catalog-entries.ts";
import { type Difference, differencesOf } from "./differences.ts";
import { type Entry, nodeShape, unsupportedFieldDifferences } from "./unsupported.ts";

export interface PatinaSide {
  /** A client for an agent of the region, or undefined if no region corresponds to the datacenter. */
  readonly region: PatinaClient | undefined;
  /** Leaves out Patina's machines on hosts that Consul does not know. */
  readonly isOfConsulNodes: boolean;
}

export interface Round {
  /** The number of services on either side. */
  readonly services: number;
  /** The number of instances that are healthy in Consul. */
  readonly instances: number;
  readonly differences: readonly Difference[];
  /** The services that were asked for, and that neither side has. */
  readonly unknown: readonly string[];
  /** The fields that are set in Consul, and that Patina does not support. */
  readonly unsupportedFields: readonly Difference[];
}

/** Reads and compares both sides once. `wanted` has service names in lower case, or is undefined for all services. */
export async function compareOnce(
  patina: PatinaSide,
  readConsul: Read,
  wanted: ReadonlySet<string> | undefined,
): Promise<Round> {
  const { region, isOfConsulNodes: onlyConsulNodes } = patina;
  const [consulEntries, patinaEntries, workers] = await Promise.all([
    readEntries(readConsul, wanted),
    region === undefined ? [] : readEntries(patinaReader(region), wanted),
    region?.call(API.listWorkers, { query: { details: true } }),
  ]);
  // `shouldMirror` leaves out the proxies and gateways of Consul's service mesh.
  const comparedInConsul = consulEntries.filter(({ Service }) => shouldMirror(Service));
  let comparedInPatina: readonly Entry[] = patinaEntries;
  if (onlyConsulNodes) {
    const consulNodes = await readConsul("/v1/catalog/nodes", z.array(nodeShape), "nodes");
    comparedInPatina = entriesOnNodes(patinaEntries, consulNodes);
  }

  const ips = await ipsOfNames(comparedInPatina, new Set(comparedInConsul.map(hostOf)));
  const inConsul = comparedInConsul.map((it) => instanceOf(it, hostOf(it)));
  const inPatina = comparedInPatina.map((it) => instanceOf(it, ips.get(hostOf(it)) ?? hostOf(it)));
  const services = new Set([...inConsul, ...inPatina].map(({ service }) => service));
  // The state of Patina's nodes (workers) helps to explain a missing instance. It is undefined only without a region.
  const workerDetails = workers === undefined ? undefined : (workers.details ?? []);
  return {
    services: services.size,
    unknown: [...(wanted ?? [])].filter((name) => !services.has(name)),
    instances: inConsul.filter(({ failure }) => failure === undefined).length,
    differences: differencesOf(inConsul, inPatina, workerDetails),
    unsupportedFields: unsupportedFieldDifferences(consulEntries, workers?.region),
  };
}

/**
 * Resolves Patina's host names to the IP addresses that Consul has, because a worker may advertise a name where
 * Consul's node has an address.
 */
async function ipsOfNames(
  entries: readonly Entry[],
  consulAddresses: ReadonlySet<string>,
): Promise<Map<string, string | undefined>> {
  const names = [...new Set(entries.map(hostOf))].filter(
    (host) => !consulAddresses.has(host) && !isIpv4(host) && !isIpv6(host),
  );
  return new Map(
    await mapLimited(
      names,
      async (name) => [name, (await addressesOfName(name)).find((ip) => consulAddresses.has(ip))] as const,
    ),
  );
}

/** Returns the entries whose node has the name or the address of one of these nodes. */
function entriesOnNodes(entries: readonly Entry[], nodes: readonly Entry["Node"][]): Entry[] {
  const namesAndAddresses = new Set(nodes.flatMap(nodeNameAndAddress));
  return entries.filter(({ Node }) => nodeNameAndAddress(Node).some((it) => namesAndAddresses.has(it)));
}

function nodeNameAndAddress({ Node, Address }: Entry["Node"]): string[] {
  return [Node.toLowerCase(), Address];
}
