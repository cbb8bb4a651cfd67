/**
 * Tells apart the hosts that have used one worker name, for example after autoscaling has replaced a host. The name
 * belongs to the oldest of these hosts that is up. Each row belongs to the host that it came from, so that a new host
 * does not make its dead predecessor's machines look healthy. A node's name record, `tenure/NODE`, says when it got the
 * name and when it took it over. See ops/guide/inside/hosts.md#names.
 */
import type { Orders } from "./worker-orders.js";

export interface NamedHost {
  /** Normally one node. Nodes without a name record cannot be told apart, so together they count as the oldest host. */
  readonly nodes: readonly string[];
  /** When it got the name, in Unix ms; 0 without a record. */
  readonly namedMs: number;
  /** When it took the name over from another host, in Unix ms. */
  readonly takeoversMs: readonly number[];
}

/** Earlier takeovers are forgotten. Rows that other workers wrote during them then count as the previous host's. */
const TAKEOVERS_MAX = 64;

/** Groups the nodes of one worker name into hosts, with the oldest host first. */
export function hostsOf(orders: Orders, nodes: readonly string[]): NamedHost[] {
  const namedMs = (node: string): number => orders[`tenure/${node}`]?.atMs ?? 0;
  const unrecorded = nodes.filter((node) => namedMs(node) === 0);
  const recorded = nodes
    .filter((node) => namedMs(node) > 0)
    .sort((a, b) => namedMs(a) - namedMs(b) || (a < b ? -1 : 1));
  return [...(unrecorded.length === 0 ? [] : [unrecorded]), ...recorded.map((node) => [node])].map((hostNodes) => ({
    nodes: hostNodes,
    namedMs: namedMs(hostNodes[0] ?? ""),
    takeoversMs: hostNodes.flatMap((node) => orders[`tenure/${node}`]?.detail ?? []),
  }));
}

/**
 * The host to which a row belongs. If another worker wrote the row, as in a hand-over, it is the host that held the
 * name at that time.
 */
export function hostOfRow(hosts: readonly NamedHost[], writer: string, writtenMs: number): NamedHost | undefined {
  return hosts.find(({ nodes }) => nodes.includes(writer)) ?? holderAt(hosts, writtenMs);
}

/**
 * All hosts for which a row may be meant. Another worker may have written it behind a network partition, without
 * knowing of the latest takeover.
 */
export function claimantsOfRow(hosts: readonly NamedHost[], writer: string, writtenMs: number): NamedHost[] {
  const rowHost = hostOfRow(hosts, writer, writtenMs);
  // If the row's host did not write the row itself, every host that had the name by then is a claimant too.
  return hosts.filter(
    (host) => host === rowHost || (rowHost?.nodes.includes(writer) === false && host.namedMs <= writtenMs),
  );
}

/** The host from which the present holder has taken the name. */
export function previousHolder(hosts: readonly NamedHost[]): NamedHost | undefined {
  const lastMs = Math.max(0, ...hosts.flatMap(({ takeoversMs }) => takeoversMs));
  return lastMs === 0 ? undefined : holderAt(hosts, lastMs - 1);
}

/** The host that had last recorded a takeover at that time, or else the oldest. */
export function holderAt(hosts: readonly NamedHost[], atMs: number): NamedHost | undefined {
  const lastMs = ({ takeoversMs }: NamedHost): number => Math.max(0, ...takeoversMs.filter((ms) => ms <= atMs));
  return hosts.reduce<NamedHost | undefined>(
    (last, host) => (last && lastMs(last) >= lastMs(host) ? last : host),
    undefined,
  );
}

/** The `detail` of a host's name record after another takeover. */
export function withTakeover({ takeoversMs }: NamedHost, atMs: number): number[] {
  return [...takeoversMs, atMs].slice(-TAKEOVERS_MAX);
}
