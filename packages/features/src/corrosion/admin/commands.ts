/**
 * Implements the commands of Corrosion's admin socket by presenting the agent's state in Corrosion's formats.
 * `admin-socket.ts` calls `answerTo` for each command. A response is either a list of `Log` and `Json` frames that ends
 * with `Success`, or a single `Error`. Commands that Patina does not support get an error that names the alternative.
 */
import { asAppError, isUpFor } from "@patina/base";
import { asUuid, shortId } from "../ids.js";
import type { CorrosionAgent, Peer } from "../ports.js";

type Command = (agent: CorrosionAgent, argument: unknown) => unknown[] | Promise<unknown[]>;

const GROUPS = ["Ping", "Sync", "Cluster", "Actor", "Subs", "Log", "Plumtree", "Reload", "ReloadDicts"];
const STATES = { alive: "Alive", suspect: "Suspect", dead: "Down", left: "Down" } as const;
/** Corrosion groups members into "rings" by their round-trip time. These are the rings' upper bounds. */
const RINGS_MS = [6, 15, 50, 100, 200];

const COMMANDS: ReadonlyMap<string, Command> = new Map<string, Command>([
  ["Ping", () => []],
  ["Cluster MembershipStates", membershipStates],
  ["Cluster Members", members],
  ["Cluster Rejoin", rejoin],
  ["Sync Generate", syncState],
  ["Subs List", async (agent) => [{ Json: await subscriptions(agent) }]],
  ["Subs Info", subscription],
  ["Reload", async (agent) => (await agent.reloadSchema()).map((added) => log(agent, "info", `added ${added}`))],
]);

/** The advice given for unsupported commands, keyed by the command's name or its group. */
const ALTERNATIVES: ReadonlyMap<string, string> = new Map([
  [
    "Cluster SetId",
    "a cluster is known by cluster.name, and `patina region restore --region REGION --from latest` starts a new generation of it",
  ],
  ["Sync", "agents close gaps on their own, and `patina verify` compares their replicas"],
  ["Actor", "GET /v1/digest of Patina's API shows the held versions"],
  ["Log", "set log.level in the configuration"],
]);

export function failure(msg: string): unknown {
  return { Error: { msg } };
}

export async function answerTo(agent: CorrosionAgent, text: string): Promise<unknown[]> {
  try {
    // A command is a nested enum. For example, `{"Subs":{"Info":{…}}}` is the command `Subs Info` with an argument.
    const [group, rest] = variantOf(JSON.parse(text));
    const [member, argument] = variantOf(rest);
    const name = `${group} ${member}`.trim();
    const command = COMMANDS.get(name);
    if (command !== undefined) return [...(await command(agent, argument)), "Success"];
    const instead =
      ALTERNATIVES.get(name) ?? ALTERNATIVES.get(group) ?? `it answers ${[...COMMANDS.keys()].join(", ")}`;
    if (GROUPS.includes(group)) return [failure(`Patina does not have the command ${name}: ${instead}`)];
    // An unknown group gets the error that Corrosion's JSON parser would give.
    const expected = GROUPS.map((it) => `\`${it}\``).join(", ");
    const column = text.indexOf(group) + group.length + 1;
    return [failure(`unknown variant \`${group}\`, expected one of ${expected} at line 1 column ${column}`)];
  } catch (thrown) {
    const { message, hint } = asAppError(thrown);
    return [failure(hint === undefined ? message : `${message}. ${hint}`)];
  }
}

/** Decodes a Rust enum from JSON, where a variant is either its name or an object with one field of that name. */
function variantOf(value: unknown): [name: string, content: unknown] {
  if (typeof value === "string") return [value, undefined];
  return Object.entries(value ?? {})[0] ?? ["", undefined];
}

function membershipStates(agent: CorrosionAgent): unknown[] {
  const states = agent.peers().map((peer) => {
    const id = { addr: peer.address, cluster_id: 0, id: asUuid(peer.nodeId), member_id: null, ts: startOf(peer) };
    return { Json: { id, incarnation: peer.incarnation, state: STATES[peer.state] } };
  });
  return [log(agent, "info", "gathering membership state"), ...states];
}

async function members(agent: CorrosionAgent): Promise<unknown[]> {
  const roundTrips = await agent.roundTripsMs();
  const up = agent.peers().filter(({ state }) => STATES[state] !== "Down");
  const frames = up.map((peer) => {
    const ms = roundTrips.get(peer.nodeId);
    const ring = ms === undefined ? null : RINGS_MS.filter((end) => end <= ms).length;
    const state = { addr: peer.address, cluster_id: 0, last_sync_ts: null, member_id: null, ring, ts: startOf(peer) };
    return { Json: { id: asUuid(peer.nodeId), rtts: ms === undefined ? null : [Math.round(ms)], state } };
  });
  return [log(agent, "debug", "gathering members"), ...frames];
}

/**
 * Only reports the number of live members. Patina needs no rejoin command, because a member that was wrongly declared
 * dead refutes that itself, and keeps contacting its seeds.
 */
function rejoin(agent: CorrosionAgent): unknown[] {
  const alive = agent.peers().filter(({ state }) => isUpFor("work", state)).length;
  return [log(agent, "info", `Members rejoin on their own; other members alive: ${alive}`)];
}

/**
 * Reports the highest version from each origin (Corrosion's "actor") in `heads`, and the missing versions in `need`.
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
  return [log(agent, "info", "generating sync..."), { Json: state }];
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
function startOf({ boot }: Peer): number {
  return (boot / 1000) * 2 ** 32;
}

/** Builds a `Log` frame. `ts` is the year, day of the year, hour, minute, second, nanosecond and time zone offset. */
function log(agent: CorrosionAgent, level: string, msg: string): unknown {
  const at = new Date(agent.now().wallMs);
  const day = Math.floor((at.getTime() - Date.UTC(at.getUTCFullYear(), 0, 0)) / 86_400_000);
  const time = [at.getUTCHours(), at.getUTCMinutes(), at.getUTCSeconds(), at.getUTCMilliseconds() * 1e6];
  return { Log: { level, msg, ts: [at.getUTCFullYear(), day, ...time, 0, 0, 0] } };
}
