/**
 * Implements the admin commands of Corrosion, Fly.io's replicated SQLite service, so that its tools work with Patina.
 * Each handler presents the agent's state as Corrosion's `Log` and `Json` frames, and the caller appends `Success`.
 * Fields that have no equivalent in Patina, such as `cluster_id` and `member_id`, are 0, null or empty.
 */
import { isUpFor } from "@patina/base";
import { asUuid, shortId } from "../ids.ts";
import type { CorrosionAgent, Peer } from "../ports.ts";

type Command = (agent: CorrosionAgent, argument: unknown) => unknown[] | Promise<unknown[]>;

const STATES = { alive: "Alive", suspect: "Suspect", dead: "Down", left: "Down" } as const;
/** Corrosion groups members into "rings" by their round-trip time. These are the rings' upper bounds. */
const RINGS_MS = [6, 15, 50, 100, 200];

export const COMMANDS: ReadonlyMap<string, Command> = new Map<string, Command>([
  ["Ping", () => []],
  ["Cluster MembershipStates", membershipStates],
  ["Cluster Members", members],
  ["Cluster Rejoin", rejoin],
  ["Sync Generate", syncState],
  ["Subs List", async (agent) => [{ Json: await subscriptions(agent) }]],
  ["Subs Info", subscription],
  ["Reload", async (agent) => (await agent.reloadSchema()).map((added) => logFrame(agent, "info", `added ${added}`))],
]);

function membershipStates(agent: CorrosionAgent): unknown[] {
  const states = agent.peers().map((peer) => {
    const id = {
      addr: peer.address,
      cluster_id: 0,
      id: asUuid(peer.nodeId),
      member_id: null,
      ts: startTimestamp(peer),
    };
    return { Json: { id, incarnation: peer.incarnation, state: STATES[peer.state] } };
  });
  return [logFrame(agent, "info", "gathering membership state"), ...states];
}

async function members(agent: CorrosionAgent): Promise<unknown[]> {
  const roundTrips = await agent.roundTripsMs();
  const up = agent.peers().filter(({ state }) => STATES[state] !== "Down");
  const frames = up.map((peer) => {
    const ms = roundTrips.get(peer.nodeId);
    const ring = ms === undefined ? null : RINGS_MS.filter((end) => end <= ms).length;
    const state = {
      addr: peer.address,
      cluster_id: 0,
      last_sync_ts: null,
      member_id: null,
      ring,
      ts: startTimestamp(peer),
    };
    return { Json: { id: asUuid(peer.nodeId), rtts: ms === undefined ? null : [Math.round(ms)], state } };
  });
  return [logFrame(agent, "debug", "gathering members"), ...frames];
}

/**
 * Only reports the number of live members. Patina needs no rejoin command, because a member that was wrongly declared
 * dead refutes that itself, and keeps contacting its seeds.
 */
function rejoin(agent: CorrosionAgent): unknown[] {
  const alive = agent.peers().filter(({ state }) => isUpFor("work", state)).length;
  return [logFrame(agent, "info", `Members rejoin on their own; other members alive: ${alive}`)];
}

/**
 * Each writer (an "origin", or Corrosion's "actor") numbers its transactions. This reports the highest number received
 * from each writer in `heads`, and the missing numbers in `need`.
 */
function syncState(agent: CorrosionAgent): unknown[] {
  const actorHoldings = [...agent.holdings()].map(([origin, holding]) => ({
    actor: asUuid(shortId(origin)),
    ...holding,
  }));
  const heads = actorHoldings.filter(({ head }) => head > 0).map(({ actor, head }) => [actor, head] as const);
  const need = actorHoldings
    .filter(({ gaps }) => !gaps.isEmpty)
    .map(({ actor, gaps }) => [actor, gaps.spans.map(([start, end]) => ({ start, end }))] as const);
  const state = {
    actor_id: asUuid(shortId(agent.origin())),
    heads: Object.fromEntries(heads),
    last_cleared_ts: null,
    need: Object.fromEntries(need),
    partial_need: {},
  };
  return [logFrame(agent, "info", "generating sync..."), { Json: state }];
}

async function subscriptions(agent: CorrosionAgent): Promise<{ hash: string; id: string }[]> {
  const costliestFirst = (await agent.subscriptions()).toSorted((a, b) => b.msPerSecond - a.msPerSecond);
  return costliestFirst.map(({ hash, id, msPerSecond, sql }) => ({ hash, id, ms_per_sec_cost: msPerSecond, sql }));
}

async function subscription(agent: CorrosionAgent, argument: unknown): Promise<unknown[]> {
  const wanted = (argument ?? {}) as { hash?: unknown; id?: unknown };
  const found = (await subscriptions(agent)).find(({ hash, id }) => hash === wanted.hash || id === wanted.id);
  if (found === undefined) throw new Error("unknown subscription hash or id");
  return [{ Json: found }];
}

/** Returns the peer's start time as a Corrosion timestamp: seconds since 1970, with 32 bits of fraction. */
function startTimestamp({ boot }: Peer): number {
  return (boot / 1000) * 2 ** 32;
}

/** Builds a `Log` frame. `ts` is the year, day of the year, hour, minute, second, nanosecond and time zone offset. */
function logFrame(agent: CorrosionAgent, level: string, msg: string): unknown {
  const at = new Date(agent.now().wallMs);
  const day = Math.floor((at.getTime() - Date.UTC(at.getUTCFullYear(), 0, 0)) / 86_400_000);
  const time = [at.getUTCHours(), at.getUTCMinutes(), at.getUTCSeconds(), at.getUTCMilliseconds() * 1e6];
  return { Log: { level, msg, ts: [at.getUTCFullYear(), day, ...time, 0, 0, 0] } };
}
