/**
 * Creates the link over which a worker with a stale replica borrows its own region's apps. The link tries the routers,
 * which relay the region. If none of them can, it tries the worker's peers, and reads the feed that they would serve to
 * a router. That feed always has the peer's own replica, so a borrowed list is never lent on.
 */
import type { EndpointRules } from "@patina/endpoints";
import type { Clock } from "../clock.ts";
import { borrowingLinkConfig, type LinkConfig } from "../config.ts";
import { Link } from "../link/link.ts";
import type { HighWaterMark } from "../link/standing.ts";
import { type RegionLink, sizeOfRegionPart } from "../sources/region-state.ts";
import type { AgentStatus, Channel, ChannelEvents, Connect, RegionPart } from "../wire/messages.ts";
import { columnsOf } from "../wire/parts.ts";
import type { DialBudget } from "./dial-budget.ts";
import { RestoredLenders } from "./restored-lenders.ts";

/** The other agents of the worker's region. */
export interface RegionPeers {
  readonly apis: () => readonly string[];
  readonly connect: Connect<RegionPart>;
  /** The generation of the worker's own replica. */
  readonly generation: number;
  /** While this is true, a peer of a later generation may lend too, even if it is stale. */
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

export function createBorrowingLink(
  region: string,
  options: BorrowingLinkOptions,
  dials: DialBudget,
  mark: HighWaterMark,
  onPeerStatus: (status: AgentStatus) => void,
): RegionLink {
  const { peers } = options;
  // The link reads the lists before each attempt. The attempt then asks about many agents, and reuses the lists.
  let routers: readonly string[] = [];
  let peerCount = 0;
  const restored = new RestoredLenders(mark);
  const replaced = (generation: number): string =>
    `generation ${mark.standing?.generation} has replaced generation ${generation}`;
  const whyLeaveRouter = ({ unreached = 0 }: AgentStatus): string | undefined => {
    if (peers?.isLeftBehind?.() !== true || unreached === 0) return undefined;
    // A stale peer may lend now, whereas the router waits for a current one.
    const isPeerReachable = restored.isPeerReachable(options.clock.monotonicMs());
    return isPeerReachable ? "it reaches no current agent of the region" : undefined;
  };
  const link: RegionLink = new Link({
    clock: options.clock,
    config: { ...options.linkConfig, ...borrowingLinkConfig },
    columns: columnsOf(options.rules),
    agents: () => {
      const peerApis = peers?.apis() ?? [];
      [routers, peerCount] = [options.routers(), peerApis.length];
      return [...routers, ...peerApis];
    },
    // Among many stale peers, a router finds the first one that recovers much sooner than this link would.
    preferred: () => routers,
    mark,
    connect: (api, events) => {
      if (peers !== undefined && !routers.includes(api)) {
        const whyRefuse = (status: AgentStatus): string | undefined => {
          const nowMs = options.clock.monotonicMs();
          mark.noteResponse(status.generation);
          onPeerStatus(status);
          const refusal = whyCannotLend(status, peers, () => restored.admit(api, status, nowMs));
          // An agent that has yet to notice a restore considers itself current, so the link would prefer it to a stale
          // peer that has the restored data.
          if (refusal !== undefined || !mark.isAbove({ generation: status.generation })) return refusal;
          return mark.accept(mark.standingOf(api, status, nowMs), nowMs) ? undefined : replaced(status.generation);
        };
        return connectUnless(whyRefuse, peers.connect, api, events);
      }
      const channel = connectUnless(whyLeaveRouter, options.connect, api, events);
      channel.send({ only: region });
      return channel;
    },
    // The budget covers only the peers, so that a region full of stale peers does not delay the return to a router.
    takeDial: (api) => {
      if (routers.includes(api)) return true;
      return routers.every((it) => link.peers.hasFailed(it)) && dials.take(peerCount, options.clock.monotonicMs());
    },
    sizeOf: sizeOfRegionPart,
    refusalOf: ({ generation }) => (mark.acceptList(generation) ? undefined : replaced(generation)),
  });
  return link;
}

/** Closes the connection as soon as `refusalOf` gives a reason. A link would otherwise settle for a flawed agent. */
function connectUnless(
  refusalOf: (status: AgentStatus) => string | undefined,
  connect: Connect<RegionPart>,
  api: string,
  events: ChannelEvents<RegionPart>,
): Channel {
  const channel = connect(api, {
    ...events,
    onReply: (reply) => {
      const refusal = "answered" in reply ? refusalOf(reply) : undefined;
      if (refusal === undefined) return events.onReply(reply);
      channel.close();
      events.onClosed(refusal);
    },
  });
  return channel;
}

/**
 * A router relays only current data, but a peer sends whatever it has, and its old lists would replace the borrowed
 * ones. `admit` decides about a peer of a later generation.
 */
function whyCannotLend(
  peer: AgentStatus,
  { generation, isLeftBehind }: RegionPeers,
  admit: () => boolean,
): string | undefined {
  const hasMissedRestore = peer.generation > generation && isLeftBehind?.() === true;
  if (peer.generation !== generation && !hasMissedRestore)
    return `it has generation ${peer.generation} instead of ${generation}`;
  if (peer.behind === true) return "it has not caught up";
  if ((peer.unreached ?? 0) > 0) return "it reaches less than half of the region";
  const mayLend = peer.generation > generation ? admit() : peer.stale_ms === undefined;
  return mayLend ? undefined : "its replica is stale";
}
