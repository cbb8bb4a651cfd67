/**
 * Creates the link over which a worker with a stale replica borrows its own region's apps. The link tries the routers,
 * which relay the region. If none of them can, it tries the worker's peers, and reads the feed that they would serve to
 * a router. That feed always has the peer's own replica, so a borrowed list is never lent on.
 */
import type { EndpointRules } from "@patina/endpoints";
import type { Clock } from "../clock.js";
import { borrowingLinkConfig, type LinkConfig } from "../config.js";
import { Link } from "../link/link.js";
import { type RegionLink, sizeOfRegionPart } from "../sources/region-state.js";
import type { AgentStatus, Channel, ChannelEvents, Connect, RegionPart } from "../wire/messages.js";
import { columnsOf } from "../wire/parts.js";
import type { DialBudget } from "./dial-budget.js";

/** The other agents of the worker's region. */
export interface RegionPeers {
  readonly apis: () => readonly string[];
  readonly connect: Connect<RegionPart>;
  /** The generation of the worker's own replica. */
  readonly generation: number;
  /** While this is true, a peer of an earlier generation may lend too. */
  readonly isSettling?: () => boolean;
  /** While this is true, a peer of a later generation may lend too. */
  readonly isLeftBehind?: () => boolean;
}

export interface BorrowingLinkOptions {
  readonly clock: Clock;
  readonly linkConfig: LinkConfig;
  /** Opens a connection to a router. */
  readonly connect: Connect<RegionPart>;
  readonly routers: () => readonly string[];
  readonly peers?: RegionPeers;
  readonly rules: EndpointRules;
}

export function createBorrowingLink(region: string, options: BorrowingLinkOptions, dials: DialBudget): RegionLink {
  const { peers } = options;
  // The link reads the lists before each attempt. The attempt then asks about many agents, and reuses the lists.
  let routers: readonly string[] = [];
  let peerCount = 0;
  const link: RegionLink = new Link({
    clock: options.clock,
    config: { ...options.linkConfig, ...borrowingLinkConfig },
    columns: columnsOf(options.rules),
    agents: () => {
      const peerApis = peers?.apis() ?? [];
      [routers, peerCount] = [options.routers(), peerApis.length];
      return [...routers, ...peerApis];
    },
    connect: (api, events) => {
      if (peers !== undefined && !routers.includes(api)) return connectWhileCurrent(peers, api, events);
      const channel = options.connect(api, events);
      channel.send({ only: region });
      return channel;
    },
    // The budget covers only the peers, so that a region full of stale peers does not delay the return to a router.
    takeDial: (api) => {
      if (routers.includes(api)) return true;
      return routers.every((it) => link.peers.hasFailed(it)) && dials.take(peerCount, options.clock.monotonicMs());
    },
    sizeOf: sizeOfRegionPart,
  });
  return link;
}

/**
 * A router relays only current data, but a peer sends whatever it has. A link that finds no better agent would settle
 * for a stale peer, whose old lists would replace the borrowed ones. Such a peer's connection is therefore closed.
 */
function connectWhileCurrent(peers: RegionPeers, api: string, events: ChannelEvents<RegionPart>): Channel {
  const channel = peers.connect(api, {
    ...events,
    onReply: (reply) => {
      const refusal = "answered" in reply ? whyCannotLend(reply, peers) : undefined;
      if (refusal === undefined) return events.onReply(reply);
      channel.close();
      events.onClosed(refusal);
    },
  });
  return channel;
}

function whyCannotLend(peer: AgentStatus, { generation, isSettling, isLeftBehind }: RegionPeers): string | undefined {
  const isOtherSideOfRestore = (peer.generation < generation ? isSettling : isLeftBehind)?.() === true;
  if (peer.generation !== generation && !isOtherSideOfRestore)
    return `it has generation ${peer.generation} instead of ${generation}`;
  if (peer.behind === true) return "it has not caught up";
  if (peer.stale_ms !== undefined) return "its replica is stale";
  return (peer.unreached ?? 0) > 0 ? "it reaches less than half of the region" : undefined;
}
