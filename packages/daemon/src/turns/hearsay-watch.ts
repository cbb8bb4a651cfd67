/**
 * Handles the peers' word of a restore that this agent has not read in the store. The agent looks for the restore
 * there. If it cannot find it, it leaves the line, and asks the members whether they have left it behind.
 */
import { isOutage, isOutOfLine, isOverdue, judgeHearsay, type Obstacle, retryPauseMs, stands } from "@patina/backup";
import { asAppError, isUpFor, rendezvous } from "@patina/base";
import type { Member } from "@patina/membership";
import { monotonicMs } from "@patina/system";
import { PeerPolls, SURVEYED_MAX } from "./peer-polls.ts";
import { causeWithRemedy, type Presumed, type TurnContext } from "./turn-context.ts";

/** How long a peer's word keeps the agent looking. A peer that takes part in the turns repeats it every second. */
const RUMOUR_MS = 10_000;
/** While most members seem dead, the agent asks this often whether they have moved to a newer generation. */
const SURVEY_EVERY_MS = 10_000;

interface Survey {
  readonly polls: PeerPolls;
  readonly asked: readonly Member[];
}

export class HearsayWatch {
  readonly #context: TurnContext;
  #heardMs = -Infinity;
  /** Set from the first look at the store until that look succeeds, so a store that hangs counts as an outage. */
  #obstacle: (Obstacle & { readonly cause: string }) | undefined;
  #wasOutOfLine = false;
  #isLooking = false;
  #lookedMs = -Infinity;
  #survey: Survey | undefined;
  #surveyedMs = -Infinity;
  #confirmedMs: number | undefined;

  constructor(context: TurnContext) {
    this.#context = context;
  }

  get isOutOfLine(): boolean {
    return isOutOfLine(this.#obstacle, monotonicMs());
  }

  /** Whether the agent may have told a peer not to wait for it. */
  get wasOutOfLine(): boolean {
    return this.#wasOutOfLine || this.isOutOfLine;
  }

  /** Why the agent cannot follow the peers that have left it behind. Undefined unless they have. */
  get whyLeftBehind(): string | undefined {
    return this.#confirmedMs === undefined ? undefined : this.#obstacle?.cause;
  }

  get presumed(): Presumed {
    if (this.#confirmedMs === undefined || this.#survey === undefined) return { alive: [], dead: [] };
    const { asked, polls } = this.#survey;
    return { alive: asked.filter(({ nodeId }) => !isOverdue(polls.sightings[nodeId], monotonicMs())), dead: [] };
  }

  /** Notes that a peer knows of a later generation than `generation`. Peers cannot make the agent flood its store. */
  hear(generation: number): void {
    const nowMs = monotonicMs();
    this.#heardMs = nowMs;
    if (!this.#isLooking && nowMs - this.#lookedMs >= retryPauseMs(this.#obstacle, nowMs)) void this.#look(generation);
  }

  /** Call it regularly while the agent knows of no pending restore. `members` are as the agent presumes them to be. */
  tick(members: () => readonly Member[]): void {
    const nowMs = monotonicMs();
    this.#wasOutOfLine = this.wasOutOfLine;
    const hasRumour = (): boolean =>
      nowMs - this.#heardMs < RUMOUR_MS || this.#isLooking || this.#confirmedMs !== undefined;
    if (this.#survey === undefined) {
      if (!hasRumour() && nowMs - this.#surveyedMs < SURVEY_EVERY_MS) return;
      this.#surveyedMs = nowMs;
      this.#survey = this.#beginSurvey(hasRumour(), members());
      return;
    }
    const { database, dataDir } = this.#context;
    const peers = this.#survey.polls.sightings;
    const asked = this.#survey.asked.map(({ nodeId }) => nodeId);
    if (asked.some((node) => stands(peers[node], "back"))) this.hear(database.cluster.generation);
    if (this.isOutOfLine) {
      const facts = { nowMs, self: dataDir.identity.nodeId, members: database.members.roster(), asked, peers };
      this.#confirmedMs = judgeHearsay(this.#confirmedMs, facts);
    }
    if (!hasRumour() && asked.every((node) => peers[node] !== undefined)) this.reset();
  }

  /** Forgets what the peers have said. */
  reset(): void {
    this.#survey?.polls.stop();
    this.#survey = undefined;
    this.#obstacle = undefined;
    this.#confirmedMs = undefined;
    this.#wasOutOfLine = false;
  }

  #beginSurvey(hasRumour: boolean, members: readonly Member[]): Survey | undefined {
    const { database, dataDir, knownPeers } = this.#context;
    // The members that gossip reaches are in this agent's generation, so they would outvote the rest.
    const reached = members.filter(({ state }) => isUpFor("work", state)).length;
    if (!hasRumour && 2 * reached >= database.members.roster().length - 1) return undefined;
    const known = knownPeers();
    // A replaced host may have had several node ids at its address, but is only one witness.
    const byAddress = new Map([...known.values()].map((it) => [it.address, it]));
    const addresses = rendezvous(dataDir.identity.nodeId, [...byAddress.keys()]).slice(0, SURVEYED_MAX);
    const asked = addresses.flatMap((address) => byAddress.get(address) ?? []);
    const polls = new PeerPolls(this.#context, { generation: database.cluster.generation + 1, isSuspicion: true });
    polls.isRelaxed = true;
    polls.setTargets(
      asked.map(({ nodeId }) => nodeId),
      known,
    );
    return { polls, asked };
  }

  /** If the store has a later generation than `generation`, the check itself begins the switch. */
  async #look(generation: number): Promise<void> {
    const { backups, log } = this.#context;
    const sinceMs = this.#obstacle?.sinceMs ?? monotonicMs();
    this.#obstacle ??= { sinceMs, isOutage: true, cause: "its checkpoint store does not respond" };
    this.#isLooking = true;
    try {
      const found = await backups?.generations.check();
      const cause =
        found === undefined
          ? "it has no checkpoint store"
          : `its checkpoint store has no generation after ${found}, so its peers seem to use another store`;
      this.#obstacle = (found ?? 0) > generation ? undefined : { sinceMs, isOutage: false, cause };
    } catch (err) {
      const cause = causeWithRemedy(asAppError(err));
      if (cause !== this.#obstacle?.cause) log.warn({ err }, "cannot check the object store for a newer generation");
      this.#obstacle = { sinceMs, isOutage: isOutage(err) && !this.isOutOfLine, cause };
    } finally {
      this.#isLooking = false;
      this.#lookedMs = monotonicMs();
    }
  }
}
