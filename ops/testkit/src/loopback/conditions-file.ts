/** The test's side of a fleet's conditions: it changes them, and knows the fleet's time from them. */
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { assert } from "@patina/base";
import type { Environment } from "../processes/commands.ts";
import { WrongClock } from "../sandbox/wrong-clock.ts";
import { until } from "../until.ts";
import { aheadMs, type Conditions, CONDITIONS_VARIABLE, READ_EVERY_MS, sinceBootMs } from "./conditions.ts";

const PRELOAD = new URL("./preload.ts", import.meta.url);
/** By then every program has read a change. */
const TAKES_EFFECT_MS = 2 * READ_EVERY_MS;

export class ConditionsFile {
  readonly #file: string;
  readonly #isFollowed: boolean;
  readonly #tlsClock: WrongClock | undefined;
  #conditions: Conditions;

  /** Unless `isFollowed`, programs run without the preload, and nothing can change. */
  constructor(dir: string, behindMs: number, isFollowed: boolean, isTlsFaked = false) {
    this.#isFollowed = isFollowed;
    const skips = behindMs === 0 ? [] : [{ atMs: 0, byMs: -behindMs }];
    const bootMs = Date.now() - sinceBootMs();
    this.#conditions = { cuts: {}, delays: {}, clocks: {}, bootMs, skips, isWallFaked: isTlsFaked };
    this.#tlsClock = isTlsFaked ? new WrongClock(dir) : undefined;
    this.#tlsClock?.set(-behindMs);
    this.#file = join(dir, "conditions.json");
    this.#write();
  }

  get current(): Conditions {
    return this.#conditions;
  }

  /** Makes a Node program follow the file. */
  get env(): Environment {
    if (!this.#isFollowed) return {};
    const options = `${process.env["NODE_OPTIONS"] ?? ""} --import=${PRELOAD.href}`;
    return { ...this.#tlsClock?.env, NODE_OPTIONS: options, [CONDITIONS_VARIABLE]: this.#file };
  }

  /** How far the fleet's time is ahead of the real one. */
  get aheadMs(): number {
    return aheadMs(this.#conditions, Date.now());
  }

  /** The jump is announced, so that all clocks make it at the same moment. */
  async skip(byMs: number): Promise<void> {
    assert(byMs >= 0, "time goes forward");
    await this.change({ skips: [...this.#conditions.skips, { atMs: Date.now() + TAKES_EFFECT_MS, byMs }] });
    this.#tlsClock?.set(this.aheadMs);
    await this.#tlsClock?.untilSeen();
  }

  /** The clocks of this address lose so much time. */
  async pause(ip: string, byMs: number): Promise<void> {
    const { pauses } = this.#conditions;
    await this.change({ pauses: { ...pauses, [ip]: (pauses?.[ip] ?? 0) + byMs } });
  }

  async change(change: Partial<Conditions>): Promise<void> {
    assert(this.#isFollowed, 'a fleet with `network: "bare"` has no cuts, delays or wrong clocks');
    this.#conditions = { ...this.#conditions, ...change };
    this.#write();
    const effectiveMs = Date.now() + TAKES_EFFECT_MS;
    await until("the change has taken effect", () => Date.now() > effectiveMs);
  }

  #write(): void {
    writeFileSync(`${this.#file}.new`, JSON.stringify(this.#conditions));
    renameSync(`${this.#file}.new`, this.#file);
  }
}
