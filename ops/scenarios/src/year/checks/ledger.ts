/** Writes and deletes rows at all workers, all year, and knows which of them every agent must have. */
import { must, type Rng } from "@patina/base";
import { monotonicMs } from "@patina/system";
import { type Fleet, type Host, succeeds } from "@patina/testkit";
import { Repeating } from "../repeating.ts";
import { workersOf } from "../world.ts";
import type { Verdicts } from "./verdicts.ts";

export const LEDGER_TABLE = "CREATE TABLE ledger (id INTEGER NOT NULL PRIMARY KEY, note TEXT NOT NULL DEFAULT '');";

const WRITE_EVERY_MS = 250;
const DELETES = 0.25;
/** Agents that hang get no further write. */
const OPEN_PER_HOST_MAX = 1;

interface Entry {
  readonly id: number;
  /** The host that was asked to write it last. */
  host: Host;
  /** When that was acknowledged. */
  changedMs: number;
  /** `unsure` after a write without an answer, or a loss that the guarantees allow. */
  expected: "present" | "absent" | "unsure";
  /** Every agent of its region has it, so any of them can delete it. */
  isAudited: boolean;
}

export class Ledger {
  acknowledged = 0;
  readonly #fleet: Fleet;
  readonly #rng: Rng;
  readonly #entries: Entry[] = [];
  readonly #open = new Map<Promise<void>, Host>();
  #writing: Repeating | undefined;

  constructor(fleet: Fleet, rng: Rng) {
    this.#fleet = fleet;
    this.#rng = rng;
  }

  resume(): void {
    this.#writing ??= new Repeating(WRITE_EVERY_MS, async () => this.#writeOne());
  }

  async pause(): Promise<void> {
    await this.#writing?.stop();
    this.#writing = undefined;
    await Promise.all(this.#open.keys());
  }

  /** Lets the disks of these hosts take the writes that they have acknowledged since this time. */
  mayLose(isLost: (host: Host) => boolean, sinceMs: number): void {
    for (const entry of this.#entries) if (isLost(entry.host) && entry.changedMs >= sinceMs) entry.expected = "unsure";
  }

  /** An undo or a replay has just written these rows of a region again, so they are as young as any new write. */
  noteRewritten(region: string, isRewritten: (entry: Pick<Entry, "id" | "changedMs">) => boolean): void {
    for (const entry of this.#entries)
      if (entry.host.cluster === region && isRewritten(entry))
        entry.changedMs = Math.max(entry.changedMs, monotonicMs());
  }

  /** Returns the ids of some rows that all agents of a region have, and leaves them alone until the next audit. */
  reserve(region: string, count: number): number[] {
    const reserved = this.#deletable(region).slice(0, count);
    for (const entry of reserved) entry.isAudited = false;
    return reserved.map(({ id }) => id);
  }

  /** Call it while paused, and after the copies have become equal. */
  async audit(verdicts: Verdicts): Promise<void> {
    for (const host of workersOf(this.#fleet)) {
      const held = new Set((await host.client.query("SELECT id FROM ledger")).rows.map(([id]) => Number(id)));
      for (const entry of this.#entries.filter((each) => each.host.cluster === host.cluster)) {
        const found = held.delete(entry.id) ? "present" : "absent";
        if (entry.expected === "unsure") entry.expected = found; // The other agents must agree with the first.
        entry.isAudited = true;
        const what = found === "absent" ? "lacks row" : "has the deleted row";
        if (found !== entry.expected) verdicts.fail("rows", `${host.name} ${what} ${entry.id} of ${entry.host.name}`);
      }
      for (const id of held) verdicts.fail("rows", `${host.name} has row ${id}, which nobody wrote there`);
    }
  }

  #deletable(region: string): Entry[] {
    return this.#entries.filter((it) => it.host.cluster === region && it.isAudited && it.expected === "present");
  }

  #writeOne(): void {
    const host = must(this.#rng.pick(workersOf(this.#fleet)), "a worker");
    if ([...this.#open.values()].filter((each) => each === host).length >= OPEN_PER_HOST_MAX) return;
    const writing: Promise<void> = this.#write(host).finally(() => this.#open.delete(writing));
    this.#open.set(writing, host);
  }

  async #write(host: Host): Promise<void> {
    const old = this.#rng.chance(DELETES) ? this.#rng.pick(this.#deletable(host.cluster)) : undefined;
    const state = { host, changedMs: Infinity, expected: "unsure", isAudited: false } as const;
    const entry: Entry = old === undefined ? { id: this.#entries.length, ...state } : Object.assign(old, state);
    if (old === undefined) this.#entries.push(entry);
    const sql = old === undefined ? "INSERT INTO ledger (id) VALUES (?)" : "DELETE FROM ledger WHERE id = ?";
    // An agent that lacks the row for now acknowledges a deletion of nothing.
    const hasChanged = async (): Promise<void> => {
      const { results } = await host.client.transact([[sql, [entry.id]]]);
      if (results[0]?.rows_affected !== 1) throw new Error("no row has changed");
    };
    const isAcknowledged = await succeeds(hasChanged());
    entry.changedMs = monotonicMs();
    if (!isAcknowledged) return;
    entry.expected = old === undefined ? "present" : "absent";
    this.acknowledged++;
  }
}
