/**
 * Responds to a peer's request for specific versions, such as "origin A's 5 to 9".
 *
 * Reading many versions would block the thread, so the response is drafted in short steps, and sent after the last one.
 */
import {
  type Change,
  type EmptyVersions,
  type Heads,
  type NodeId,
  type OriginId,
  type Range,
  Ranges,
} from "@patina/base";
import { type Frame, type GossipConfig, type OriginRanges, packChanges } from "@patina/gossip";
import type { AgentConfig } from "../config.ts";
import type { DatabasePort } from "../ports.ts";
import { purgeFrames } from "./purge-announcements.ts";
import { catchDatabaseErrors, type ReplicaEffect } from "./replica-effect.ts";

/** The step limit for a response that must be sent at once. */
const SINGLE_STEP = 1;

export class RequestResponder {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  /** The unfinished responses to requests for versions, in the order in which they get their next step. */
  readonly #drafts = new Map<NodeId, ResponseDraft>();

  constructor(database: DatabasePort, config: AgentConfig) {
    this.#database = database;
    this.#config = config;
  }

  /**
   * Starts the response to a request for versions. All steps contribute to a single response, because each further
   * response would cost the peer two round trips. After a database error, the peer gets nothing rather than a fragment.
   */
  respondWithVersions(from: NodeId, wants: readonly OriginRanges[]): ReplicaEffect[] {
    const database = this.#database;
    const { gossip } = this.#config;
    const steps = this.#allowedSteps(from);
    return catchDatabaseErrors(() => this.#readStep(from, new ResponseDraft(database, gossip, wants, steps)));
  }

  /** Returns how many steps a draft may take. After that, it is sent as it is, and marked as incomplete if need be. */
  #allowedSteps(peer: NodeId): number {
    // Only one draft is kept for each peer, so a second request must be answered at once.
    if (this.#drafts.has(peer)) return SINGLE_STEP;
    // Suppose that this replica got version 5 without a row that version 9 overwrites, and is still waiting for 9. A
    // response with version 5 must warn the peer: "You also need 9." Such warnings are built in the last step. If this
    // replica gave up waiting for 9 between two steps, the warning would be lost, so read everything in one step.
    if (!this.#database.isComplete) return SINGLE_STEP;
    return this.#config.gossip.repairStepsMax;
  }

  /** Performs the next step of one draft. Drafts take turns. */
  onStepDue(): ReplicaEffect[] {
    const [next] = this.#drafts;
    if (next === undefined) return [];
    const [to, draft] = next;
    this.#drafts.delete(to);
    return catchDatabaseErrors(() => {
      if (!draft.isOutdated) return this.#readStep(to, draft);
      // A row in the draft may since have been deleted, and its tombstone purged. The peer would keep that row for
      // ever, so start a new draft.
      return this.#readStep(to, new ResponseDraft(this.#database, this.#config.gossip, draft.wants, SINGLE_STEP));
    });
  }

  /** Reads one step of the draft. It sends the response if that is ready, and otherwise schedules the next step. */
  #readStep(to: NodeId, draft: ResponseDraft): ReplicaEffect[] {
    const isReady = draft.readStep();
    if (!isReady) {
      this.#drafts.set(to, draft);
      return [{ kind: "wake", afterMs: 0, timer: { kind: "answer" } }];
    }
    const response = draft.frames();
    // The response cannot include a deletion whose tombstone has been purged, so it begins by announcing such purges.
    const { deletions } = this.#database;
    const lastPurgedByWriter = deletions.latestPurgedVersions();
    const purged = purgesAffecting(draft.wants, lastPurgedByWriter);
    const announcement = purged.size === 0 ? [] : purgeFrames(purged, deletions.horizon);
    return [...announcement, ...response].map((frame) => ({ kind: "frame", to, frame }));
  }

  forgetPeer(peer: NodeId): void {
    this.#drafts.delete(peer);
  }
}

/** One response. Old versions are rebuilt from the current rows, so `readStep` may have to be repeated. */
class ResponseDraft {
  readonly wants: readonly OriginRanges[];
  readonly #database: DatabasePort;
  readonly #config: GossipConfig;
  /** The database's record of purged tombstones when the draft began, kept only to notice a later purge. */
  readonly #purgedAtStart: unknown;
  /** A stack of the versions that remain to be read. */
  readonly #unread: OriginRanges[] = [];
  readonly #frames: Frame[] = [];
  /** The versions whose rows have all been overwritten, so that only their numbers are sent. */
  readonly #empties: EmptyVersions[] = [];
  /** How many more bytes may be read before the response is sent, even if it is incomplete. */
  #bytesLeft: number;
  /** How many more steps may run before the response is sent, even if it is incomplete. */
  #stepsLeft: number;
  /** Whether requested versions were left out, because they exceed the limit or are not held here. */
  #lacksVersions = false;
  /** False once the response has a rebuilt version, which lacks any rows that were overwritten since. */
  #isExact = true;

  constructor(database: DatabasePort, config: GossipConfig, wants: readonly OriginRanges[], steps: number) {
    this.#database = database;
    this.#config = config;
    this.wants = wants;
    this.#bytesLeft = config.repairBytesMax;
    this.#stepsLeft = steps;
    this.#purgedAtStart = database.deletions.latestPurgedVersions();

    // Accept only the first `wantVersionsMax` of the requested versions.
    let versionsLeft = config.wantVersionsMax;
    for (const { origin, versions: wanted } of wants) {
      const versions = wanted.take(versionsLeft);
      this.#lacksVersions ||= versions.size < wanted.size;
      versionsLeft -= versions.size;
      if (!versions.isEmpty) this.#unread.push({ origin, versions });
    }
    this.#unread.reverse(); // `pop` now returns them in the requested order.
  }

  /**
   * Whether tombstones were purged since the draft began, so that the draft must be discarded. Suppose that an earlier
   * step read a row, which was then deleted. With the tombstone purged, the peer would get the row but never its
   * deletion.
   */
  get isOutdated(): boolean {
    return this.#purgedAtStart !== this.#database.deletions.latestPurgedVersions(); // Each purge creates a new object.
  }

  /** Performs one step, and returns true if the response is ready. Throws `store-failed`. */
  readStep(): boolean {
    // This step's budget of database lookups, which `extract` counts down.
    const lookups = { left: this.#config.repairLookupsMax };
    const hasBudgetLeft = (): boolean => this.#bytesLeft > 0 && lookups.left > 0;
    while (hasBudgetLeft()) {
      const next = this.#unread.pop();
      if (next === undefined) break;
      const { origin, versions } = next;
      const { changes, empty } = this.#database.extract(origin, versions, this.#bytesLeft, lookups);
      this.#add(changes, { origin, versions: empty });

      // `extract` omits versions either because the budget ran out, or because this replica does not have them.
      const withRows = Ranges.from(changes.map(({ version }): Range => [version, version]));
      const notReturned = versions.subtract(empty).subtract(withRows);
      if (notReturned.isEmpty) continue;
      const stoppedAtLimit = !hasBudgetLeft();
      if (stoppedAtLimit) this.#unread.push({ origin, versions: notReturned });
      else this.#lacksVersions = true;
    }
    this.#stepsLeft--;
    return this.#stepsLeft === 0 || this.#bytesLeft <= 0 || this.#unread.length === 0;
  }

  /** Returns the whole response: the dependencies, the changes, the empty versions, and a closing `repaired` frame. */
  frames(): Frame[] {
    const dependencyFrames: Frame[] = this.#isExact
      ? []
      : [{ kind: "repairing", dependencies: this.#database.dependencies() }];
    const emptyFrames: Frame[] = this.#empties.length === 0 ? [] : [{ kind: "empty", empties: this.#empties }];
    const isComplete = !this.#lacksVersions && this.#unread.length === 0;
    return [...dependencyFrames, ...this.#frames, ...emptyFrames, { kind: "repaired", isComplete }];
  }

  /** Adds the result of one database read to the response. */
  #add(changes: readonly Change[], { origin, versions: empty }: EmptyVersions): void {
    const { frameBytesMax, spansMax } = this.#config;
    for (const versions of splitBySpans(empty, spansMax)) this.#empties.push({ origin, versions });
    for (const batch of packChanges(changes, frameBytesMax)) this.#frames.push({ kind: "changes", changes: batch });
    for (const { body } of changes) this.#bytesLeft -= body.length;
    // A change has its `chain` hash only if it is exactly as it was committed.
    this.#isExact &&= empty.isEmpty && changes.every(({ chain }) => chain !== undefined);
  }
}

/**
 * Returns the purges that may have removed tombstones from the wanted versions. A purge up to version 7 affects a
 * request for 5 to 9, but not a request for 8 to 9.
 */
function purgesAffecting(wants: readonly OriginRanges[], lastPurgedByWriter: Heads): Heads {
  const affecting = new Map<OriginId, number>();
  for (const { origin, versions } of wants) {
    const lastPurged = lastPurgedByWriter.get(origin) ?? 0;
    const lowestWanted = versions.spans[0]?.[0];
    if (lowestWanted !== undefined && lowestWanted <= lastPurged) affecting.set(origin, lastPurged);
  }
  return affecting;
}

/** Splits versions into sets that the peer can decode. With `spansMax` 2, `1-3,5,8` becomes `1-3,5` and `8`. */
function splitBySpans(versions: Ranges, spansMax: number): Ranges[] {
  const parts: Ranges[] = [];
  let rest = versions;
  while (!rest.isEmpty) {
    const part = rest.takeSpans(spansMax);
    parts.push(part);
    rest = rest.subtract(part);
  }
  return parts;
}
