/** The stage in which an agent has read a restore in the store. It prepares its next start, and awaits its turn. */
import { setTimeout as delay } from "node:timers/promises";
import {
  isOutage,
  advanceDeparture,
  type Departure,
  type DepartureFacts,
  hasResumed,
  havePeersLostRestore,
  isLastServer,
  isOverdue,
  isOwnTurn,
  type Obstacle,
  type PendingSwitch,
  type Place,
  placeOf,
  retryPauseMs,
} from "@patina/backup";
import { AppError, asAppError, rendezvous } from "@patina/base";
import type { Member } from "@patina/membership";
import { monotonicMs } from "@patina/system";
import { savePeers } from "../peer-saving.ts";
import { PeerPolls, SURVEYED_MAX } from "./peer-polls.ts";
import { writeNote } from "./switching-note.ts";
import { DECIDE_EVERY_MS, membersAmong, type Presumed, type TurnContext } from "./turn-context.ts";

const BLOCKED_DECIDES_EVERY_MS = 250;
/** An agent exits only within this time of finding that it could start again. */
const CHECK_VALID_MS = 1000;

export class Departing {
  readonly pending: PendingSwitch;
  readonly #context: TurnContext;
  readonly #known: ReadonlyMap<string, Member>;
  readonly #place: Place;
  /** A blocked agent polls beyond its own line, because every agent in that line may be blocked. */
  readonly #surveyed: readonly string[];
  readonly #polls: PeerPolls;
  #state: Departure;
  #obstacle: (Obstacle & { readonly error: AppError }) | undefined;
  #isLastServer = false;
  #isPrepared = false;
  #isAttempting = false;
  #attemptedMs = -Infinity;
  #isStopped = false;

  /** `earlier` is what the agent had concluded from its peers, or from a restore that this one has overtaken. */
  constructor(context: TurnContext, pending: PendingSwitch, earlier: Pick<Departure, "wasOutOfLine" | "isLeftBehind">) {
    const self = context.dataDir.identity.nodeId;
    const nowMs = monotonicMs();
    this.pending = pending;
    this.#context = context;
    this.#known = context.knownPeers();
    const place = placeOf(self, pending.running);
    this.#place = pending.inTurns ? place : { ahead: [], line: [], nextLine: [], polled: [] };
    const sample = rendezvous(self, [...this.#known.keys()]).slice(0, SURVEYED_MAX);
    this.#surveyed = [...new Set([...place.polled, ...sample])];
    this.#polls = new PeerPolls(context, pending);
    const { wasOutOfLine, isLeftBehind } = earlier;
    this.#state = { learnedMs: nowMs, linedUpMs: nowMs, wasOutOfLine, isLeftBehind };
  }

  get state(): Departure {
    return this.#state;
  }

  get progress(): "downloading" | "waiting" | "blocked" {
    if (this.#state.linedUpMs === undefined) return "blocked";
    return this.#isPrepared ? "waiting" : "downloading";
  }

  /** A peer that can ask has started again, so the last server is about to line up, and is worth waiting for. */
  get progressForPeers(): Departing["progress"] {
    return this.progress === "blocked" && this.#obstacle === undefined ? "waiting" : this.progress;
  }

  get hasResumed(): boolean {
    return hasResumed(this.#state, monotonicMs());
  }

  /** Why the agent has left the line. */
  get whyBlocked(): AppError | undefined {
    if (this.progress !== "blocked") return undefined;
    return this.#obstacle?.error ?? (this.#isLastServer ? lastServerError() : undefined);
  }

  get presumed(): Presumed {
    if (this.hasResumed) return { alive: [], dead: [] };
    const nowMs = monotonicMs();
    const { sightings } = this.#polls;
    const expected = this.pending.running.filter((node) => !isOverdue(sightings[node], nowMs));
    return { alive: membersAmong(expected, this.#known), dead: [] };
  }

  /** Resolves to true when the agent should exit, and to false after `stop`. */
  async run(): Promise<boolean> {
    const { agent, dataDir, log } = this.#context;
    const { generation, inTurns } = this.pending;
    writeNote(this.#context, this.pending);
    if (inTurns) {
      const { ahead } = this.#place;
      log.warn({ generation, ahead }, "the cluster was restored: this agent awaits its turn to restart");
    }
    await savePeers(agent, dataDir);
    let checkedMs = -Infinity;
    while (!this.#isStopped) {
      if (!this.#decide()) await delay(this.progress === "blocked" ? BLOCKED_DECIDES_EVERY_MS : DECIDE_EVERY_MS);
      else if (monotonicMs() - checkedMs < CHECK_VALID_MS) {
        writeNote(this.#context, this.pending, this.#polls.sightings);
        return true;
      } else if (await this.#succeeds(this.pending.assertCouldSwitch)) checkedMs = monotonicMs();
    }
    return false;
  }

  stop(): void {
    this.#isStopped = true;
    this.#polls.stop();
  }

  /** Returns whether it is this agent's turn. */
  #decide(): boolean {
    const nowMs = monotonicMs();
    const isRetryDue = nowMs - this.#attemptedMs >= retryPauseMs(this.#obstacle, nowMs);
    if (!this.#isPrepared && !this.#isAttempting && isRetryDue) void this.#prepare();
    const facts: DepartureFacts = {
      nowMs,
      place: this.#place,
      peers: this.#polls.sightings,
      isDownloading: !this.#isPrepared,
      obstacle: this.#obstacle,
    };
    this.#isLastServer = isLastServer(facts);
    const wasBlocked = this.progress === "blocked";
    this.#state = advanceDeparture(this.#state, facts);
    const isBlocked = this.progress === "blocked";
    if (wasBlocked && !isBlocked) this.#context.log.info("this agent can restore now, and has lined up again");
    this.#polls.isRelaxed = isBlocked;
    this.#polls.setTargets(this.#state.wasOutOfLine ? this.#surveyed : this.#place.polled, this.#known);
    this.#context.onDecided();
    return isOwnTurn(this.#state, facts);
  }

  async #prepare(): Promise<void> {
    const { assertCouldSwitch, download, inTurns } = this.pending;
    this.#isAttempting = true;
    this.#isPrepared = await this.#succeeds(async () => {
      await assertCouldSwitch();
      if (inTurns) await download();
    });
    // An empty store alone proves nothing, because its directory may only be unmounted.
    if (!this.#isPrepared && havePeersLostRestore(this.#polls.sightings)) {
      const { abandonIfLost, log } = this.#context;
      await abandonIfLost(this.pending).catch((err: unknown) => log.debug({ err }, "cannot look for the restore"));
    }
    this.#isAttempting = false;
  }

  async #succeeds(attempt: () => Promise<void>): Promise<boolean> {
    const startedMs = monotonicMs();
    try {
      await attempt();
      this.#obstacle = undefined;
      return true;
    } catch (thrown) {
      const error = asAppError(thrown);
      if (error.code !== this.#obstacle?.error.code)
        this.#context.log.warn({ err: error }, "this agent cannot restore yet, so it keeps serving and retries");
      // An agent that has left the line stays out until an attempt succeeds.
      const mayPass = isOutage(error) && this.progress !== "blocked";
      this.#obstacle = { error, isOutage: mayPass, sinceMs: this.#obstacle?.sinceMs ?? startedMs };
      this.#isPrepared = false;
      return false;
    } finally {
      this.#attemptedMs = monotonicMs();
    }
  }
}

function lastServerError(): AppError {
  return new AppError("agent-unreachable", "its peers have exited, and have not started again", {
    hint: "Their logs say why. Start one of them, or restart this agent to switch without them.",
  });
}
