/** Which packets the hub drops, as rules of nft. */
import { FROM_A_LINK } from "./hub.ts";

/** A packet is dropped if all of this is true of it. */
export interface Packets {
  /** Only the direction to the other hosts. Default: both. */
  readonly oneWay?: boolean;
  readonly protocol?: "tcp" | "udp";
  /** Only packets to this port, so connections that are opened in the other direction work on. */
  readonly toPort?: number;
  /** Only packets from this port, such as a server's replies. */
  readonly fromPort?: number;
  /** Only larger packets, counted with their IP header, as behind a tunnel with this MTU. */
  readonly aboveBytes?: number;
  /** Only this share of them, at random. */
  readonly percent?: number;
  /** Tells the sender, as a firewall's REJECT does: with a reset for TCP, and otherwise with "port unreachable". */
  readonly rejects?: boolean;
}

/** `allHosts` is the range of the addresses that hosts can have. Without `those`, all other hosts are meant. */
export function dropRules(
  these: readonly string[],
  those: readonly string[] | undefined,
  allHosts: string,
  { oneWay = false, protocol, toPort, fromPort, aboveBytes, percent, rejects = false }: Packets,
): string[] {
  if (these.length === 0 || those?.length === 0) return [];
  const near = (field: string): string => `ip ${field} ${setOf(these)}`;
  const far = (field: string): string =>
    those === undefined ? `ip ${field} ${allHosts} ip ${field} != ${setOf(these)}` : `ip ${field} ${setOf(those)}`;
  const ways = [`${near("saddr")} ${far("daddr")}`, ...(oneWay ? [] : [`${far("saddr")} ${near("daddr")}`])];
  const kind = [
    ...(protocol === undefined ? [] : [`ip protocol ${protocol}`]),
    ...(toPort === undefined ? [] : [`th dport ${toPort}`]),
    ...(fromPort === undefined ? [] : [`th sport ${fromPort}`]),
    ...(aboveBytes === undefined ? [] : [`ip length > ${aboveBytes}`]),
    ...(percent === undefined ? [] : [`numgen random mod 100 < ${percent}`]),
  ];
  const verdicts = rejects ? rejectionsOf(protocol) : ["counter drop"];
  return ways.flatMap((way) => verdicts.map((verdict) => [FROM_A_LINK, way, ...kind, verdict].join(" ")));
}

function rejectionsOf(protocol: Packets["protocol"]): string[] {
  return [
    ...(protocol === "udp" ? [] : ["ip protocol tcp counter reject with tcp reset"]),
    ...(protocol === "tcp" ? [] : ["ip protocol != tcp counter reject"]),
  ];
}

/** How many packets the rules that name this address have dropped. `listing` is the output of `nft list`. */
export function droppedIn(listing: string, ip: string): number {
  const rules = listing.split("\n").filter((rule) => rule.split(/[ ,]/).includes(ip));
  return rules.reduce((sum, rule) => sum + Number(/counter packets (\d+)/.exec(rule)?.[1] ?? 0), 0);
}

function setOf(ips: readonly string[]): string {
  return `{ ${ips.join(", ")} }`;
}
