/** Writes rows and remembers the acknowledged ones, which must all be there at the end. */
import { setTimeout as delay } from "node:timers/promises";
import { PatinaClient } from "@patina/api/client";
import { systemNow } from "@patina/system";
import type { Host } from "@patina/testkit";

const IN_FLIGHT = 16;
/** These writes share one sync to disk, which is the fastest way to create many versions. */
const MANY_IN_FLIGHT = 128;
const INSERT =
  "INSERT INTO machines (id, app, worker, address, updated_ms) VALUES (?, ?, ?, ?, ?) ON CONFLICT (id) DO UPDATE SET updated_ms = excluded.updated_ms";
const APPS = 100;

export interface Load {
  /** The members to write to, read again before each write. */
  readonly members: () => readonly Host[];
  readonly perSecond: number;
  /** The size of each row's padding. */
  readonly bytes?: number;
}

export interface Steady {
  /** How long each acknowledgement took. */
  readonly latenciesMs: readonly number[];
  readonly refused: number;
}

export class Writer {
  /** By key, when the write of the row was acknowledged, in Unix ms. */
  readonly acknowledged = new Map<string, number>();
  /** Without TLS, which would take the cores from the agents. */
  readonly #clients = new Map<Host, PatinaClient>();
  readonly #underWay = new Set<Promise<void>>();
  #written = 0;

  /**
   * Writes this many rows, one per transaction, to these members in turn and as fast as they accept them. Throws the first
   * error.
   */
  async write(members: readonly Host[], count: number): Promise<void> {
    let left = count;
    const inTurn = async (): Promise<void> => {
      while (left-- > 0) await this.#writeOne(pick(members, left), this.#nextKey());
    };
    await Promise.all(Array.from({ length: IN_FLIGHT }, inTurn));
  }

  /** Writes the same few rows again and again, which creates more versions than rows. */
  async overwrite(members: readonly Host[], count: number, rows: number): Promise<void> {
    let left = count;
    const inTurn = async (): Promise<void> => {
      while (left-- > 0) {
        const at = left;
        // A busy agent may close a reused connection. The next attempt opens a new one.
        await this.#writeOne(pick(members, at), `again-${at % rows}`).catch(() => {
          return this.#writeOne(pick(members, at), `again-${at % rows}`);
        });
      }
    };
    await Promise.all(Array.from({ length: MANY_IN_FLIGHT }, inTurn));
  }

  /** Writes at a steady rate until `during` ends, and counts refused writes instead of throwing. */
  async keepWriting<T>(
    { members, perSecond, bytes = 0 }: Load,
    during: () => Promise<T>,
  ): Promise<Steady & { readonly result: T }> {
    const latenciesMs: number[] = [];
    let [isOver, refused] = [false, 0];
    const one = async (member: Host): Promise<void> => {
      const { monotonicMs } = systemNow();
      try {
        await this.#writeOne(member, this.#nextKey(), bytes);
        latenciesMs.push(systemNow().monotonicMs - monotonicMs);
      } catch {
        refused++; // The write was not acknowledged, so its row may or may not be there at the end.
      }
    };
    const writing = (async () => {
      for (let n = 0; !isOver; n++) {
        const it: Promise<void> = one(pick(members(), n)).finally(() => this.#underWay.delete(it));
        this.#underWay.add(it);
        await delay(1000 / perSecond);
      }
      await this.untilAnswered();
    })();
    try {
      return {
        result: await during(),
        latenciesMs,
        get refused() {
          return refused;
        },
      };
    } finally {
      isOver = true;
      await writing;
    }
  }

  /** Waits for the steady writes that were sent so far. */
  async untilAnswered(): Promise<void> {
    await Promise.all(this.#underWay);
  }

  /** The acknowledged rows that a member lacks. */
  async missingAt(member: Host): Promise<string[]> {
    const { rows } = await member.client.query("SELECT id FROM machines");
    const there = new Set(rows.map(([id]) => id));
    return [...this.acknowledged.keys()].filter((key) => !there.has(key));
  }

  /** No longer expects these rows, whose loss was already checked. */
  ignoreLosses(keys: readonly string[]): void {
    for (const key of keys) this.acknowledged.delete(key);
  }

  async #writeOne(member: Host, key: string, bytes = 0): Promise<void> {
    this.#written++;
    const params = [key, `app-${this.#written % APPS}`, member.name, "x".repeat(bytes), this.#written];
    const client = this.#clients.get(member) ?? new PatinaClient(member.plainApi);
    this.#clients.set(member, client);
    await client.transact([[INSERT, params]]);
    this.acknowledged.set(key, systemNow().wallMs);
  }

  #nextKey(): string {
    return `machine-${this.#written + 1}`; // No other write comes in between: the next one increases the counter.
  }
}

function pick(members: readonly Host[], n: number): Host {
  const member = members[n % members.length];
  if (member === undefined) throw new Error("nobody to write at");
  return member;
}
