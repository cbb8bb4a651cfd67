/**
 * One simulated machine with a disk and at most one process. It can lose power, stall, run out of disk space, or be a copy of
 * another machine. `process.ts` has the process.
 */
import type { ClusterId, NodeId, Now, Rng } from "@patina/base";
import type { NodeEffect, NodeInput, SingleThread } from "@patina/replication";
import type { Member } from "@patina/membership";
import type { ReplicatedDatabase } from "@patina/database";
import type { StallScope } from "../plan/fault.ts";
import { emptyDatabase } from "./empty-database.ts";
import { Disk } from "./disk.ts";
import { isForMembership, SimProcess, type WrapStore } from "./process.ts";
import type { WitnessReport } from "./witness.ts";

export interface MachineOptions {
  readonly index: number;
  readonly home: string;
  readonly cluster: ClusterId;
  /** A copied machine has the id of the original. */
  readonly nodeId: NodeId;
  readonly seeds: readonly string[];
  readonly evictAfterMs: number | undefined;
  readonly directMembersMax: number;
  readonly rng: Rng;
  readonly wrapStore: WrapStore | undefined;
  readonly report: WitnessReport;
}

/** Free pages of a full disk. */
const LAST_PAGES = 2;

export class Machine {
  readonly index: number;
  readonly nodeId: NodeId;
  readonly address: string;
  readonly disk: Disk;
  /** Counts the processes. Timers and messages for an earlier process are dropped. */
  life = 0;
  /** An old copy of its disk was restored, so acknowledged writes may be missing. */
  hasForgotten = false;
  /** The machine never starts again. */
  isRetired = false;
  readonly #options: MachineOptions;
  readonly #rng: Rng;
  #process: SimProcess | undefined;
  #stalled: { readonly untilMs: number; readonly scope: StallScope } | undefined;
  #pagesMax: number | undefined;
  /** The members that its last process knew. Production keeps them on disk. */
  #remembered: readonly Member[] = [];

  constructor(options: MachineOptions) {
    this.index = options.index;
    this.#options = options;
    this.#rng = options.rng;
    this.nodeId = options.nodeId;
    this.address = addressOf(options.index);
    this.disk = new Disk(options.home, emptyDatabase());
  }

  get isUp(): boolean {
    return this.#process !== undefined;
  }

  get agent(): SingleThread | undefined {
    return this.#process?.agent;
  }

  get database(): ReplicatedDatabase | undefined {
    return this.#process?.database;
  }

  start(now: Now): NodeEffect[] {
    const { cluster, seeds, wrapStore, report, evictAfterMs, directMembersMax } = this.#options;
    this.disk.boot = Math.max(this.disk.boot + 1, now.wallMs);
    this.life++;
    this.#stalled = undefined;
    this.#process = new SimProcess({
      databasePath: this.disk.databasePath,
      cluster,
      nodeId: this.nodeId,
      boot: this.disk.boot,
      worker: workerOf(this.index),
      address: this.address,
      seeds: seeds.filter((seed) => seed !== this.address),
      remembered: this.#remembered,
      newDbId: () => hexDigits(this.#rng, 16),
      evictAfterMs,
      directMembersMax,
      pagesMax: this.#pagesMax,
      wrapStore,
      report,
      rng: this.#rng.fork(),
    });
    this.disk.markSynced();
    return this.handle({ kind: "start" }, now);
  }

  handle(input: NodeInput, now: Now): NodeEffect[] {
    const effects = this.#process?.handle(input, now) ?? [];
    if (this.#process?.takeWritten() === true && this.#process.database.isDurable) this.disk.markSynced();
    return effects;
  }

  /** When the input can be handled, if its thread is stalled. */
  stalledUntilMs(input: NodeInput, nowMs: number): number | undefined {
    const stalled = this.#stalled;
    if (stalled === undefined || stalled.untilMs <= nowMs) return undefined;
    return stalled.scope === "main" && isForMembership(input) ? undefined : stalled.untilMs;
  }

  stall(untilMs: number, scope: StallScope): void {
    this.#stalled = { untilMs, scope };
  }

  /** The machine loses power. Returns true if unsynced data was lost. */
  crash(): boolean {
    const hasLost = this.disk.losePower(this.#rng);
    this.stop();
    this.disk.discardOldLives();
    return hasLost;
  }

  stop(): void {
    this.#remembered = this.#process?.agent.members() ?? this.#remembered;
    this.#process?.close();
    this.#process = undefined;
    this.life++;
  }

  /** From the next start on, the database can hardly grow, until `makeRoom` is called. */
  fillDisk(): void {
    const pages = this.database?.read("PRAGMA page_count")[0]?.[0];
    this.#pagesMax = pages === undefined ? this.#pagesMax : Number(pages) + LAST_PAGES;
  }

  get isFull(): boolean {
    return this.#pagesMax !== undefined;
  }

  makeRoom(): void {
    this.#pagesMax = undefined;
  }
}

export function addressOf(index: number): string {
  return `node-${index}:7946`;
}

export function indexOfAddress(address: string): number {
  return Number(/^node-(\d+):/.exec(address)?.[1] ?? -1);
}

export function workerOf(index: number): string {
  return `w${index}`;
}

export function hexDigits(rng: Rng, count: number): string {
  let text = "";
  while (text.length < count) text += rng.u32().toString(16).padStart(8, "0");
  return text.slice(0, count);
}
