/** Passes events to `Switch`, the state machine of a restore, and carries out its effects. It outlives each agent. */
import { EventEmitter, once } from "node:events";
import type { GenerationsPort } from "@patina/api";
import { markLeftBehind, type PlannedRestore, type Stage, unmarkLeftBehind } from "@patina/backup";
import { AppError, asAppError, must, unreachable } from "@patina/base";
import type { CurrentGeneration } from "@patina/checkpoint";
import type { Member } from "@patina/membership";
import {
  isPresumedAlive,
  knowsWhetherBehind,
  type Outlook,
  outlookOf,
  type OwnProgress,
  pendingOf,
  progressForPeers,
  type RememberedMember,
  type Restore,
  Switch,
  type SwitchEffect,
  type SwitchFacts,
  type SwitchInput,
  type SwitchState,
} from "@patina/replication";
import { monotonicMs } from "@patina/system";
import type { DaemonParts } from "../daemon-parts.ts";
import { PeerPolls } from "./peer-polls.ts";
import { StageBuilder, type StageTarget } from "./stage-builder.ts";
import { factsOf, type Handover, knownPeersOf, liveLeasesOf } from "./switch-facts.ts";

export type StoredRestore = Restore & CurrentGeneration;
type Input = SwitchInput<StoredRestore, PlannedRestore>;
type StageAnswer = Awaited<ReturnType<GenerationsPort["stage"]>>;

/** How long a request for a stage waits for its build. */
const ANSWER_WITHIN_MS = 1000;

export interface SwitchDriverOptions {
  /** Closes the agent, and starts the next. Resolves to the cause if that one has had to open the old database. */
  readonly reopen: (stage: Stage, restore: StoredRestore) => Promise<string | undefined>;
  /** Called after each decision. `hasReopened` is set once the next agent knows its situation, and may get clients. */
  readonly onDecided: (outlook: Outlook, hasReopened: boolean) => void;
}

export function storedRestoreOf(current: CurrentGeneration): StoredRestore {
  const { manifestId, running = [] } = current.operatorRestore ?? {};
  return { ...current, checkpoint: manifestId ?? undefined, running };
}

/** Words an error for a finding, without a final full stop. */
export function causeOf(thrown: unknown): string {
  const { message, hint } = asAppError(thrown);
  return hint === undefined ? message : `${message}. ${hint.replace(/\.$/, "")}`;
}

export class SwitchDriver {
  readonly #switch: Switch<StoredRestore, PlannedRestore>;
  readonly #options: SwitchDriverOptions;
  readonly #builder = new StageBuilder();
  readonly #polls = new PeerPolls();
  readonly #ended = new EventEmitter().setMaxListeners(0);
  #parts: DaemonParts;
  #remembered: readonly RememberedMember[] = [];
  /** False from the moment at which an agent begins to close until the next one has started. */
  #isAttached = false;
  #known: readonly Member[] = [];
  #facts: SwitchFacts = { peers: [], roster: [], writers: "nothing" };
  #handover: Handover | undefined;
  /** The outcome of the latest build. */
  #built: Stage | AppError | undefined;
  #timer: NodeJS.Timeout | undefined;
  #reopened: Promise<void> | undefined;
  #decidedMs = 0;
  #isClosed = false;

  constructor(state: SwitchState<StoredRestore>, parts: DaemonParts, options: SwitchDriverOptions) {
    this.#switch = new Switch(state);
    this.#options = options;
    this.#parts = parts;
    this.attach(parts);
  }

  get state(): Readonly<SwitchState<StoredRestore>> {
    return this.#switch.state;
  }

  attach(parts: DaemonParts): void {
    this.#parts = parts;
    this.#remembered = parts.dataDir.rememberedPeers();
    this.#isAttached = true;
  }

  detach(): void {
    this.#isAttached = false;
  }

  /** What the next agent will see once the switch has ended, which it has to know from its first step. */
  outlookAfter(cause: string | undefined): Outlook {
    const next = new Switch(structuredClone(this.#switch.state));
    next.handle({ kind: "switched", cause }, { ...this.#facts, writers: "leases" }, monotonicMs());
    return outlookOf(next.state, monotonicMs());
  }

  /** It takes at most the time of one poll of the peers, and of one more for the store. */
  async untilKnownWhetherBehind(): Promise<void> {
    while (!knowsWhetherBehind(this.state, this.#decidedMs)) await once(this.#ended, "decision");
  }

  answerPoll(generation: number): OwnProgress {
    if (generation > this.state.generation) this.handle({ kind: "asked", generation });
    return progressForPeers(this.state);
  }

  async stage(plan: PlannedRestore): Promise<StageAnswer> {
    this.handle({ kind: "plan", plan });
    if (this.#stateOf(plan).state === "building")
      await once(this.#ended, "build", { signal: AbortSignal.timeout(ANSWER_WITHIN_MS) }).catch(() => undefined);
    return this.#stateOf(plan);
  }

  #stateOf({ generation, checkpoint }: PlannedRestore): StageAnswer {
    const { build, stage, generation: own } = this.state;
    const failed = ({ code, message }: AppError): StageAnswer => ({ state: "failed", error: { code, message } });
    if (build?.generation === generation && build.checkpoint === checkpoint)
      return build.state === "failed" ? failed(asAppError(this.#built)) : { state: build.state };
    if (generation > (pendingOf(stage)?.restore.generation ?? own)) return { state: "building" };
    return failed(new AppError("checkpoint-conflict", `another restore has opened generation ${generation}`));
  }

  discardStage(checkpoint: string): boolean {
    const { build } = this.state;
    this.handle({ kind: "abandon", checkpoint });
    return build !== undefined && this.state.build === undefined;
  }

  /** Resolves when any switch has ended, and the stage is deleted. */
  async close(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    await this.#reopened;
    if (this.state.build !== undefined) await this.#discard();
  }

  handle(input: Input): void {
    if (this.#isClosed) return;
    const { state } = this.#switch;
    const before = state.stage;
    const nowMs = monotonicMs();
    if (this.#isAttached) {
      this.#known = knownPeersOf(this.#parts, this.#remembered);
      const isSettling = before.name === "settling" || input.kind === "switched";
      this.#facts = factsOf(this.#parts, this.#known, isSettling ? this.#handover : undefined);
    }
    for (const effect of this.#switch.handle(input, this.#facts, nowMs)) this.#perform(effect);
    if (state.stage.name !== before.name || input.kind === "switched") this.#logStage();
    const outlook = outlookOf(state, nowMs);
    if (this.#isAttached) this.#parts.driver.restore.apply(outlook, this.#polledPeers(nowMs));
    this.#options.onDecided(outlook, input.kind === "switched");
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.handle({ kind: "tick" }), this.#switch.tickMs).unref();
    this.#decidedMs = nowMs;
    this.#ended.emit("decision");
  }

  #polledPeers(nowMs: number) {
    const { generation, sightings } = this.state;
    const presumed = new Set(
      this.#facts.peers.flatMap((it) => (isPresumedAlive(this.state, it, nowMs) ? it.node : [])),
    );
    return {
      presumed: this.#known.filter(({ nodeId }) => presumed.has(nodeId)),
      otherGeneration: this.#known.filter(({ nodeId }) => (sightings[nodeId]?.generation ?? generation) !== generation),
    };
  }

  #logStage(): void {
    const { stage, generation } = this.state;
    const details = { stage: stage.name, generation, restored: pendingOf(stage)?.restore.generation };
    if (stage.name !== "blocked") this.#parts.log.info(details, "this agent has reached the next stage of a restore");
    else this.#parts.log.warn({ ...details, cause: stage.cause }, "this agent cannot restore yet, so it keeps serving");
  }

  #perform(effect: SwitchEffect<StoredRestore, PlannedRestore>): void {
    switch (effect.kind) {
      case "build":
        return void this.#build(effect.id, effect.target);
      case "discard":
        return void this.#discard();
      case "look":
        return void this.#look();
      case "switch":
        this.#reopened = this.#reopen(effect.restore);
        return;
      case "mark":
        return this.#mark(effect.isMarked);
      case "poll":
        return void this.#poll(effect.node, effect.generation);
      default:
        return unreachable(effect);
    }
  }

  async #build(id: number, target: StageTarget): Promise<void> {
    const built = await this.#builder.build(this.#parts, target).catch(asAppError);
    if (id !== this.state.build?.id) return;
    this.#built = built;
    this.handle({ kind: "built", id, cause: built instanceof AppError ? causeOf(built) : undefined });
    this.#ended.emit("build");
  }

  async #discard(): Promise<void> {
    const { config, log } = this.#parts;
    await this.#builder.discard(config.node_dir).catch((err: unknown) => log.warn({ err }, "cannot delete a stage"));
  }

  async #look(): Promise<void> {
    const { generations, database } = this.#parts;
    const { generation } = database.cluster;
    const outcome = await Promise.resolve(generations?.check()).then(
      (found) => {
        if (found === undefined) return { cause: "it has no checkpoint store" };
        const cause = `its checkpoint store has no generation after ${found}, so it may not be the cluster's store`;
        return found > generation ? {} : { cause, isEmpty: true };
      },
      (thrown: unknown) => ({ cause: causeOf(thrown) }),
    );
    // A look says nothing about an agent that has started since.
    this.handle({ kind: "looked", ...(generations === this.#parts.generations && outcome) });
  }

  async #reopen(restore: StoredRestore): Promise<void> {
    const stage = must(this.#built instanceof AppError ? undefined : this.#built, "a stage");
    const areLeasesKept = restore.operatorRestore?.keepLeased === true;
    this.#handover = { leases: liveLeasesOf(this.#parts, restore.running), areLeasesKept };
    this.handle({ kind: "switched", cause: await this.#options.reopen(stage, restore) });
  }

  /** The switch reads the mark, to tell whether this agent has acknowledged writes that nobody meant to revert. */
  #mark(isMarked: boolean): void {
    try {
      (isMarked ? markLeftBehind : unmarkLeftBehind)(this.#parts.dataDir.path);
    } catch (err) {
      this.#parts.log.warn({ err }, "cannot note whether this agent has missed a restore");
    }
  }

  async #poll(node: string, generation: number): Promise<void> {
    const { config, driver } = this.#parts;
    const peer = must(
      this.#known.find(({ nodeId }) => nodeId === node),
      "a known peer",
    );
    const answer = await this.#polls.poll(peer, { name: config.cluster.name, generation }, driver.memberTls);
    this.handle({ kind: "polled", node, answer });
  }
}
