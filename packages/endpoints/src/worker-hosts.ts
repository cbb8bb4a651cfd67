/**
 * The hosts that have had one worker's name. The name belongs to the oldest of them that is up, and each row to the host that it came from:
 * ops/guide/inside/hosts.md#names.
 */
import type { Orders } from "./worker-orders.js";

export interface NamedHost {
  /** One node. Nodes without a record of their tenure cannot be told apart, and count as one host, which is the oldest. */
  readonly nodes: readonly string[];
  /** When it got the name, in Unix ms; 0 without a record. */
  readonly namedMs: number;
  /** When it took the name over from another host, in Unix ms. */
  readonly takeoversMs: readonly number[];
}

/** Earlier takeovers are forgotten. Rows that other workers wrote during them then count as the previous host's. */
const TAKEOVERS_MAX = 64;

/** The oldest first. */
export function hostsOf(orders: Orders, nodes: readonly string[]): NamedHost[] {
  const namedMs = (node: string): number => orders[`tenure/${node}`]?.atMs ?? 0;
  const unrecorded = nodes.filter((node) => namedMs(node) === 0);
  const recorded = nodes
    .filter((node) => namedMs(node) > 0)
    .sort((a, b) => namedMs(a) - namedMs(b) || (a < b ? -1 : 1));
  return [...(unrecorded.length === 0 ? [] : [unrecorded]), ...recorded.map((node) => [node])].map((own) => ({
    nodes: own,
    namedMs: namedMs(own[0] ?? ""),
    takeoversMs: own.flatMap((node) => orders[`tenure/${node}`]?.detail ?? []),
  }));
}

/** A row that another worker has written, as in a hand-over, is for the host that had the name at that time. */
export function hostOfRow(hosts: readonly NamedHost[], writer: string, writtenMs: number): NamedHost | undefined {
  return hosts.find(({ nodes }) => nodes.includes(writer)) ?? holderAt(hosts, writtenMs);
}

/** The hosts that a row may be meant for. Another worker may have written it behind a cut, without knowing the latest takeover. */
export function claimantsOfRow(hosts: readonly NamedHost[], writer: string, writtenMs: number): NamedHost[] {
  const own = hostOfRow(hosts, writer, writtenMs);
  return hosts.filter((host) => host === own || (own?.nodes.includes(writer) === false && host.namedMs <= writtenMs));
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

/** The `detail` of a host's tenure after a further takeover. */
export function withTakeover({ takeoversMs }: NamedHost, atMs: number): number[] {
  return [...takeoversMs, atMs].slice(-TAKEOVERS_MAX);
}
