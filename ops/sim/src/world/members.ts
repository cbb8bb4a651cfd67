/**
 * M: what members believe of each other. Records only grow, no running node considers itself dead, and without disturbances no
 * running node is declared dead.
 */
import type { NodeId } from "@patina/base";
import { testAgentConfig } from "@patina/replication";
import { compareMembers, isGone, type Member } from "@patina/membership";
import type { Machine } from "../machine/machine.ts";
import type { FaultClass } from "../plan/fault-classes.ts";
import type { World } from "./world.ts";
import type { History } from "./history.ts";

/**
 * Faults that make a running node seem dead even to a correct detector. A false death then costs time, but is no error. Clock
 * faults belong to them: if a clock is off by more than a minute, boot numbers seem to be from the future and are ignored.
 */
const DISTURBANCES: readonly FaultClass[] = [
  "clock-step",
  "clock-drift",
  "loss",
  "reordering",
  "delay",
  "asymmetric-delay",
  "clog",
  "partition",
  "long-partition",
  "stall",
  "long-stall",
  "twin",
];

export class MemberWatch {
  readonly #history: History;
  readonly #seen = new Map<string, Map<NodeId, Member>>();
  /** When any node first saw a process gone. Members pass a tombstone on with its age, so it can expire that early. */
  readonly #firstGoneMs = new Map<string, number>();
  /** Running processes that another node declared dead. */
  readonly falseDeaths: { readonly by: number; readonly of: number; readonly atMs: number }[] = [];

  constructor(history: History) {
    this.#history = history;
  }

  /** M1: the record of a known node only grows, until it is forgotten, or its start lies in the future of the observer's `wallMs`. */
  onMember(by: Machine, member: Member, nowMs: number, wallMs: number): void {
    const key = `${by.index}.${by.life}`;
    const seen = this.#seen.get(key) ?? new Map<NodeId, Member>();
    this.#seen.set(key, seen);
    const before = seen.get(member.nodeId);
    const isForgotten = before !== undefined && this.#mayHaveExpired(before, nowMs);
    const isAhead = ({ boot }: Member): boolean => boot > wallMs + testAgentConfig.membership.bootAheadMs;
    const isOvertaken = before !== undefined && isAhead(before) && !isAhead(member);
    if (before !== undefined && !isForgotten && !isOvertaken && compareMembers(member, before) <= 0) {
      this.#history.violated("M1", `node ${by.index} went back from ${memberText(before)} to ${memberText(member)}`);
    }
    seen.set(member.nodeId, member);
    if (isGone(member) && !this.#firstGoneMs.has(processOf(member))) this.#firstGoneMs.set(processOf(member), nowMs);
  }

  #mayHaveExpired(member: Member, nowMs: number): boolean {
    const goneMs = nowMs - (this.#firstGoneMs.get(processOf(member)) ?? nowMs);
    return isGone(member) && goneMs >= testAgentConfig.membership.tombstoneMs;
  }

  /** Called for every declared death. Records it if the process was running. */
  noteDeath(by: Machine, member: Member, machines: readonly Machine[], nowMs: number): void {
    const of = machines.find(({ nodeId, isUp, disk }) => nodeId === member.nodeId && isUp && disk.boot === member.boot);
    if (of !== undefined) this.falseDeaths.push({ by: by.index, of: of.index, atMs: nowMs });
  }
}

/** M2 and M5, always: a running node considers itself alive, and knows no more nodes than exist. */
export function checkMember({ machines, history }: World, { index, agent }: Machine): void {
  if (agent === undefined) return;
  const self = agent.self();
  if (self.state !== "alive") history.violated("M2", `node ${index} runs and says that it is ${self.state}`);
  const known = agent.members().length;
  const others = new Set(machines.map(({ nodeId }) => nodeId)).size - 1;
  if (known > others) history.violated("M5", `node ${index} knows ${known} others of ${others}`);
}

/** M3, at the end: every node of the core sees exactly the others, with their present processes. */
export function checkMembers(world: World): string[] {
  const boots = new Map(world.core.map(({ nodeId, disk }) => [nodeId, disk.boot]));
  return world.core.flatMap(({ agent, index, nodeId }) => {
    const present = (agent?.members() ?? []).filter(({ state }) => state === "alive" || state === "suspect");
    const right = present.filter((it) => it.state === "alive" && boots.get(it.nodeId) === it.boot);
    if (right.length === present.length && right.length === boots.size - 1) return [];
    const wrong = present.filter((it) => !right.includes(it)).map(memberText);
    return [
      `M3: node ${index} (${nodeId.slice(0, 6)}) sees ${right.length} of ${boots.size - 1} others, and ${wrong.join(", ") || "nobody else"}`,
    ];
  });
}

/**
 * M6, at the end: no node of the core considers another one departed or evicted. A node whose disk
 * was restored may have recorded this itself, in a history that no other node has.
 */
export function checkEnlisted({ core, history }: World): string[] {
  return core.flatMap(({ index, database }) => {
    const isAsked = database !== undefined && !history.forked.has(database.origin);
    const given = isAsked && core.find(({ nodeId }) => !database.members.voters().includes(nodeId));
    return given ? [`M6: node ${index} has node ${given.index} for given up`] : [];
  });
}

/** M4: without disturbances, no running process is declared dead. */
export function checkFalseDeaths({ plan, watch }: World): string[] {
  if (plan.classes.some((name) => DISTURBANCES.includes(name))) return [];
  return watch.falseDeaths
    .slice(0, 1)
    .map(({ by, of, atMs }) => `M4: node ${by} buried node ${of} alive at ${Math.round(atMs)} ms`);
}

function processOf({ nodeId, boot }: Member): string {
  return `${nodeId} ${boot}`;
}

function memberText({ nodeId, boot, incarnation, state }: Member): string {
  return `${nodeId.slice(0, 6)} ${state} ${boot}.${incarnation}`;
}
