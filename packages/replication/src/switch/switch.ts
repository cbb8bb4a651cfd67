/**
 * Takes an agent through an operator's restore, by the stages in `stages.ts`. The class does no I/O: the daemon, or the
 * explorer, passes each event to `handle`, and carries out the effects. It keeps these rules:
 *
 * 1. Only the store's record replaces data. A stage changes nothing, and may be deleted at any time.
 * 2. An agent closes its database only when it has a finished stage for that record.
 * 3. No agent waits for another.
 */
import { assert, unreachable } from "@patina/base";
import { judgeHearsay } from "./hearsay.ts";
import { retryPauseMs, SWITCH_LIMITS } from "./limits.ts";
import { hasResumed, isLeftBehind, mayBelievePeers } from "./outlook.ts";
import { havePeersLostRestore, isAbsent, isAfter, isStuck, isTakingPart, peersToPoll, sighted } from "./peers.ts";
import type { Plan, SwitchEffect, SwitchFacts, SwitchInput, SwitchState } from "./protocol.ts";
import { blocked, NEXT_STAGES, pendingOf, type Restore, type Stage } from "./stages.ts";

/** How often `tick` is due. */
const TICK_MS = { settling: 50, busy: 250, idle: SWITCH_LIMITS.rumourMs / 2 } as const;
/** The pause between two polls of a peer. An agent may stay behind for days, and a lost peer may never return. */
const POLL_PAUSE_MS = { usual: 400, stuck: 1000, idle: TICK_MS.idle } as const;
/** Agents of 0.7.0 restart one after another, so the last may follow this much later. */
const FOLLOWING_MS = 2 * SWITCH_LIMITS.absenceMs;
/** A command that is waiting for its stage asks more often than this. Another command cannot take its place. */
const RESERVED_MS = 5000;

export class Switch<R extends Restore, P extends Plan> {
  readonly state: SwitchState<R>;
  #effects: SwitchEffect<R, P>[] = [];
  #nowMs = 0;

  constructor(state: SwitchState<R>) {
    this.state = state;
  }

  /** The time until the next `tick`. */
  get tickMs(): number {
    const { stage, switchedMs } = this.state;
    if (stage.name === "settling") return TICK_MS.settling;
    return stage.name === "current" && switchedMs === undefined ? TICK_MS.idle : TICK_MS.busy;
  }

  /** Carry out the effects before the rest of the agent sees the new state. */
  handle(input: SwitchInput<R, P>, facts: SwitchFacts, nowMs: number): SwitchEffect<R, P>[] {
    this.#effects = [];
    this.#nowMs = nowMs;
    this.#route(input);
    this.#expire();
    this.#advance(facts);
    this.#lookIfDue();
    this.#markIfNeeded();
    this.#pollIfDue(facts);
    return this.#effects;
  }

  #route(input: SwitchInput<R, P>): void {
    const { state } = this;
    switch (input.kind) {
      case "tick":
        return;
      case "plan":
        return this.#onPlan(input.plan);
      case "abandon":
        if (state.build?.wantedMs !== undefined && state.build.checkpoint === input.checkpoint) this.#discard();
        return;
      case "read":
        return this.#onRead(input.restore);
      case "looked":
        return this.#onLooked(input);
      case "built":
        return this.#onBuilt(input);
      case "switched":
        return this.#onSwitched(input.cause);
      case "asked":
        return this.#hear(input.generation);
      case "polled": {
        const sighting = sighted(state.sightings[input.node], input.answer, this.#nowMs);
        state.sightings[input.node] = sighting;
        state.pollAtMs[input.node] = this.#nowMs + this.#pollPauseMs;
        return this.#hear(sighting.generation ?? 0);
      }
      default:
        return unreachable(input);
    }
  }

  #enter(stage: Stage<R>): void {
    const from = this.state.stage.name;
    assert(stage.name === from || NEXT_STAGES[from].includes(stage.name), `${stage.name} may follow ${from}`);
    this.state.stage = stage;
  }

  /** The highest generation that this agent has read in a store. */
  get #known(): number {
    return pendingOf(this.state.stage)?.restore.generation ?? this.state.generation;
  }

  #hear(generation: number): void {
    if (generation > this.#known) this.state.heardMs = this.#nowMs;
  }

  // The stage on disk.

  #onPlan(plan: P): void {
    const { stage, build } = this.state;
    // A committed restore goes first. The command asks again, unless that restore has taken its generation.
    if (plan.generation <= this.#known || stage.name === "staging" || stage.name === "switching") return;
    const nowMs = this.#nowMs;
    if (build && isSame(build, plan)) this.state.build = { ...build, wantedMs: nowMs };
    else if (build?.state === "failed" || nowMs - (build?.wantedMs ?? -Infinity) >= RESERVED_MS) this.#build({ plan });
  }

  #build(target: { readonly plan: P } | { readonly restore: R }): void {
    const { generation, checkpoint } = "plan" in target ? target.plan : target.restore;
    const id = ++this.state.lastBuildId;
    const wantedMs = "plan" in target ? this.#nowMs : undefined;
    this.state.build = { id, generation, checkpoint, state: "building", wantedMs };
    this.#effects.push({ kind: "build", id, target });
  }

  #onBuilt({ id, cause }: { readonly id: number; readonly cause: string | undefined }): void {
    const { stage, build } = this.state;
    if (build?.id !== id) return;
    this.state.build = { ...build, state: cause === undefined ? "ready" : "failed" };
    const pending = pendingOf(stage);
    if (cause === undefined || pending === undefined || build.wantedMs !== undefined) return;
    this.state.build = undefined; // The next attempt can use what was downloaded.
    this.#enter(blocked(pending, cause, this.#nowMs));
  }

  #discard(): void {
    this.state.build = undefined;
    this.#effects.push({ kind: "discard" });
  }

  // The store.

  #onRead(restore: R): void {
    const { stage, build, generation } = this.state;
    if (stage.name === "switching") return this.#hear(restore.generation);
    if (restore.generation <= generation || (stage.name === "staging" && restore.generation <= this.#known)) return;
    this.state.heardMs = undefined;
    if (stage.name === "blocked" && isSame(stage.restore, restore)) {
      if (this.#isRetryDue) this.#build({ restore });
      return;
    }
    const leftBehindMs =
      stage.name === "asking" && isLeftBehind(this.state) ? stage.sinceMs : pendingOf(stage)?.leftBehindMs;
    this.#enter({ name: "staging", restore, learnedMs: this.#nowMs, leftBehindMs, failures: 0 });
    if (build && isSame(build, restore) && build.state !== "failed")
      this.state.build = { ...build, wantedMs: undefined };
    else this.#build({ restore });
  }

  /** A blocked agent's retry begins with a look at the store, so that it never applies a restore that is gone. */
  get #isRetryDue(): boolean {
    const { stage, build } = this.state;
    return stage.name === "blocked" && this.#nowMs >= stage.retryAtMs && (build?.state ?? "failed") === "failed";
  }

  #lookIfDue(): void {
    const { state } = this;
    const hasHeard = state.heardMs !== undefined && this.#nowMs >= state.lookAtMs;
    if (state.isLooking || state.stage.name === "switching" || !(hasHeard || this.#isRetryDue)) return;
    state.isLooking = true;
    this.#effects.push({ kind: "look" });
  }

  #onLooked({ cause, isEmpty = false }: { readonly cause?: string; readonly isEmpty?: boolean }): void {
    const { state } = this;
    const { stage } = state;
    state.isLooking = false;
    state.failedLooks = cause === undefined ? 0 : state.failedLooks + 1;
    state.lookAtMs = this.#nowMs + retryPauseMs(state.failedLooks);
    if (cause === undefined) return;
    if (stage.name === "asking") this.#enter({ ...stage, cause });
    if (stage.name !== "blocked") return;
    // An empty store alone proves nothing, because its directory may only be unmounted.
    if (isEmpty && havePeersLostRestore(state.sightings, state.generation)) {
      this.#enter({ name: "current" });
      if (state.build?.wantedMs === undefined) this.#discard();
    } else if (this.#isRetryDue) this.#enter(blocked(stage, cause, this.#nowMs));
  }

  // The switch.

  #onSwitched(cause: string | undefined): void {
    const { state } = this;
    const { stage } = state;
    assert(stage.name === "switching", "a switch is under way");
    const nowMs = this.#nowMs;
    this.#discard();
    if (cause !== undefined) return this.#enter(blocked(stage, cause, nowMs, true));
    const { generation, running } = stage.restore;
    Object.assign(state, { generation, switchedMs: nowMs, isMarked: false, lookAtMs: nowMs, failedLooks: 0 });
    // The agent has borrowed the lists of a still later generation, and must not go back to those of this one.
    const isOvertaken = Object.values(state.sightings).some((peer) => peer.highestGeneration > generation);
    state.isUnsettled = !isOvertaken;
    if (isOvertaken) {
      state.heardMs = nowMs;
      return this.#enter({ name: "asking", sinceMs: nowMs, cause: undefined, confirmedMs: nowMs });
    }
    this.#enter({ name: "settling", running, awaitedMs: nowMs });
  }

  #expire(): void {
    const { state } = this;
    const isOver = (sinceMs: number | undefined, limitMs: number): boolean =>
      sinceMs !== undefined && this.#nowMs - sinceMs >= limitMs;
    if (isOver(state.build?.wantedMs, SWITCH_LIMITS.planMs)) this.#discard();
    if (isOver(state.heardMs, SWITCH_LIMITS.rumourMs) && !state.isLooking) state.heardMs = undefined;
    if (isOver(state.switchedMs, SWITCH_LIMITS.settleMs)) state.isUnsettled = false;
    if (isOver(state.switchedMs, FOLLOWING_MS)) state.switchedMs = undefined;
  }

  #advance(facts: SwitchFacts): void {
    const { state } = this;
    if (state.stage.name === "settling") this.#settle(state.stage, facts);
    if (state.stage.name === "current" && state.heardMs !== undefined)
      this.#enter({ name: "asking", sinceMs: this.#nowMs, cause: undefined, confirmedMs: undefined });
    const { stage, build } = state;
    if (stage.name === "asking") return this.#judgePeers(stage, facts);
    if (!("restore" in stage)) return;
    const hasPeerSwitched = Object.values(state.sightings).some((peer) => isAfter(peer, state.generation));
    const leftBehindMs = stage.leftBehindMs ?? (hasPeerSwitched ? this.#nowMs : undefined);
    this.#enter({ ...stage, leftBehindMs });
    if (stage.name === "switching" || build?.state !== "ready" || !isSame(build, stage.restore)) return;
    const { restore, learnedMs, failures } = stage;
    this.#enter({ name: "switching", restore, learnedMs, leftBehindMs, failures });
    this.#effects.push({ kind: "switch", restore });
  }

  #judgePeers(stage: Extract<Stage<R>, { name: "asking" }>, facts: SwitchFacts): void {
    const { self, generation, sightings: peers, heardMs } = this.state;
    const nowMs = this.#nowMs;
    const hearsay = { nowMs, self, generation, members: facts.roster, asked: this.#targets(facts), peers };
    const confirmedMs = mayBelievePeers(stage, nowMs) ? judgeHearsay(stage.confirmedMs, hearsay) : stage.confirmedMs;
    this.#enter(heardMs === undefined && confirmedMs === undefined ? { name: "current" } : { ...stage, confirmedMs });
  }

  #settle(stage: Extract<Stage<R>, { name: "settling" }>, { peers, writers }: SwitchFacts): void {
    const { state } = this;
    const nowMs = this.#nowMs;
    const running = new Set(stage.running);
    const isPeerAwaited = peers.some(({ node, state: byGossip, isCaughtUp }) => {
      const sighting = state.sightings[node];
      if (!running.has(node) || isCaughtUp || isStuck(sighting) || isAbsent(sighting, nowMs)) return false;
      // A peer leaves the old generation's gossip for its switch, and the new gossip may have reported nobody yet.
      return byGossip !== "dead" || (sighting && isTakingPart(sighting, state.generation, nowMs));
    });
    const isAwaiting = isPeerAwaited || writers === "leases";
    const awaitedMs = isAwaiting ? nowMs : stage.awaitedMs;
    if (!isAwaiting && nowMs - awaitedMs >= (writers === "rows" ? SWITCH_LIMITS.rewriteMs : 0))
      state.isUnsettled = false;
    this.#enter(state.isUnsettled ? { ...stage, awaitedMs } : { name: "current" });
  }

  /** Every agent accepts a few writes before it hears of a commit. Only those of an agent in trouble are marked. */
  #markIfNeeded(): void {
    const { stage, isMarked: wasMarked } = this.state;
    const pending = pendingOf(stage);
    const isUnableToRead =
      stage.name === "asking" && (stage.cause !== undefined || this.#nowMs - stage.sinceMs >= SWITCH_LIMITS.rumourMs);
    const isStuckBehind = stage.name === "blocked" && stage.leftBehindMs !== undefined;
    const isLate = isUnableToRead || isStuckBehind || (pending !== undefined && hasResumed(pending, this.#nowMs));
    const isMarked = stage.name !== "current" && (wasMarked || isLate);
    if (isMarked === wasMarked || stage.name === "switching") return;
    this.state.isMarked = isMarked;
    this.#effects.unshift({ kind: "mark", isMarked });
  }

  // The peers.

  #targets({ peers }: SwitchFacts): string[] {
    const { stage, generation, switchedMs } = this.state;
    const isBehind = stage.name !== "current" && stage.name !== "settling";
    return peersToPoll(peers, { generation, isBehind, hasJustSwitched: switchedMs !== undefined });
  }

  get #pollPauseMs(): number {
    const { stage } = this.state;
    if (this.tickMs === TICK_MS.idle) return POLL_PAUSE_MS.idle;
    const isLasting = stage.name === "blocked" || (stage.name === "asking" && isLeftBehind(this.state));
    return isLasting ? POLL_PAUSE_MS.stuck : POLL_PAUSE_MS.usual;
  }

  #pollIfDue(facts: SwitchFacts): void {
    const { sightings, pollAtMs } = this.state;
    const targets = this.#targets(facts);
    for (const [node, atMs] of Object.entries(pollAtMs)) {
      if (atMs === null || targets.includes(node)) continue;
      delete sightings[node];
      delete pollAtMs[node];
    }
    for (const node of targets) {
      const atMs = pollAtMs[node];
      // A poll that was put off while the agent was idle is due as soon as it has something to ask.
      if (atMs === null || (atMs !== undefined && atMs > this.#nowMs && atMs <= this.#nowMs + this.#pollPauseMs))
        continue;
      pollAtMs[node] = null;
      this.#effects.push({ kind: "poll", node, generation: this.#known });
    }
  }
}

type Target = Pick<Restore, "generation" | "checkpoint">;

function isSame(a: Target, b: Target): boolean {
  return a.generation === b.generation && a.checkpoint === b.checkpoint;
}
