/**
 * Tells apart the hosts that have used one worker name, for example after autoscaling has replaced a host. The name
 * belongs to the oldest of these hosts that is up. Each row belongs to the host that it came from, so that a new host
 * does not make its dead predecessor's machines look healthy. A node's name record, `tenure/NODE`, says when it got the
 * name and when it took it over.
 *
 * For example, host A is `iad-3` until it dies, and host B takes the name over at 10:00. A row of `iad-3` that A wrote
 * stays A's. If another worker wrote the row, it is A's if that was before 10:00, and otherwise B's.
 */
import type { Orders } from "./worker-orders.ts";

export interface NamedHost {
  /** Normally one node. Nodes without a name record cannot be told apart, so together they count as the oldest host. */
  readonly nodes: readonly string[];
  /** When it got the name, in Unix ms, or `NOT_RECORDED`. */
  readonly namedMs: number;
  /** When it took the name over from another host, in Unix ms. */
  readonly takeoversMs: readonly number[];
}

/** Stands for a missing time, and is earlier than every real one. */
const NOT_RECORDED = 0;

/** Earlier takeovers are forgotten. Rows that other workers wrote during them then count as the previous host's. */
const TAKEOVERS_MAX = 64;

/** Groups the nodes of one worker name into hosts, with the oldest host first. `orders` holds their name records. */
export function hostsOf(orders: Orders, nodes: readonly string[]): NamedHost[] {
  const namedMs = (node: string): number => orders[`tenure/${node}`]?.atMs ?? NOT_RECORDED;
  const takeoversMs = (node: string): readonly number[] => orders[`tenure/${node}`]?.detail ?? [];

  const hosts: NamedHost[] = [];
  const unrecorded = nodes.filter((node) => namedMs(node) === NOT_RECORDED);
  if (unrecorded.length > 0) {
    hosts.push({ nodes: unrecorded, namedMs: NOT_RECORDED, takeoversMs: unrecorded.flatMap(takeoversMs) });
  }
  const recorded = nodes.filter((node) => namedMs(node) > NOT_RECORDED);
  recorded.sort((a, b) => namedMs(a) - namedMs(b) || (a < b ? -1 : 1));
  for (const node of recorded) hosts.push({ nodes: [node], namedMs: namedMs(node), takeoversMs: takeoversMs(node) });
  return hosts;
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
  if (rowHost === undefined) return [];
  if (rowHost.nodes.includes(writer)) return [rowHost];
  // Another worker wrote the row, so every host that had the name by then is a claimant too.
  return hosts.filter((host) => host === rowHost || host.namedMs <= writtenMs);
}

/** The host from which the present holder has taken the name. */
export function previousHolder(hosts: readonly NamedHost[]): NamedHost | undefined {
  const lastTakeoverMs = Math.max(NOT_RECORDED, ...hosts.flatMap(({ takeoversMs }) => takeoversMs));
  return lastTakeoverMs === NOT_RECORDED ? undefined : holderAt(hosts, lastTakeoverMs - 1);
}

/** The host that had last recorded a takeover at that time, or else the oldest. */
export function holderAt(hosts: readonly NamedHost[], atMs: number): NamedHost | undefined {
  let holder = hosts[0];
  let holderSinceMs = NOT_RECORDED;
  for (const host of hosts) {
    for (const takeoverMs of host.takeoversMs) {
      if (takeoverMs > holderSinceMs && takeoverMs <= atMs) {
        holder = host;
        holderSinceMs = takeoverMs;
      }
    }
  }
  return holder;
}

/** The `detail` of a host's name record after another takeover. */
export function withTakeover({ takeoversMs }: NamedHost, atMs: number): number[] {
  return [...takeoversMs, atMs].slice(-TAKEOVERS_MAX);
}
