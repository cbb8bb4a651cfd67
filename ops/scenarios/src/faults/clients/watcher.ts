/**
 * Watches the machines of an app at a router. It is cut off again and again, and resumes with its last token. At the end it must
 * know the machines as the region has them.
 */
import { setTimeout as delay } from "node:timers/promises";
import { AppError, type Rng } from "@patina/base";
import type { Agent } from "../agents.ts";
import type { Row, Rows } from "./client.ts";

const STAYS_MS = { from: 1000, to: 15_000 };
const RETRY_MS = 300;

interface PlacedRegion {
  readonly region: string;
  readonly instances: readonly Row[];
}

export class Watcher {
  readonly router: Agent;
  readonly #app: string;
  readonly #rng: Rng;
  readonly #regions = new Map<string, readonly Row[]>();
  #token: string | undefined;
  #isEnding = false;
  #connection = new AbortController();
  #watching: Promise<void> = Promise.resolve();

  constructor(router: Agent, app: string, rng: Rng) {
    this.router = router;
    this.#app = app;
    this.#rng = rng;
  }

  start(): void {
    this.#watching = this.#watch();
  }

  async end(): Promise<void> {
    this.#isEnding = true;
    this.#connection.abort();
    await this.#watching;
  }

  /** Describes a difference from the rows of the region; undefined if the watcher knows exactly the app's machines. */
  differenceFrom(rows: Rows): string | undefined {
    const text = (of: Iterable<Row>): string =>
      [...of]
        .map(({ id, role }) => `${id} ${role}`)
        .toSorted()
        .join(", ");
    const machines = text([...rows.values()].filter(({ app }) => app === this.#app));
    const seen = text([...this.#regions.values()].flat());
    return seen === machines ? undefined : `${this.router.name} shows ${seen} for ${this.#app}, not ${machines}`;
  }

  async #watch(): Promise<void> {
    while (!this.#isEnding) {
      this.#connection = new AbortController();
      const { signal } = this.#connection;
      const timer = setTimeout(() => this.#connection.abort(), this.#rng.between(STAYS_MS.from, STAYS_MS.to));
      const from = this.#token === undefined ? "" : `?from=${encodeURIComponent(this.#token)}`;
      try {
        const path = `/v1/apps/${this.#app}/watch${from}`;
        for await (const event of this.router.client.events(path, { timeoutMs: 0, signal })) this.#onEvent(event);
      } catch (thrown) {
        if (!signal.aborted && !(thrown instanceof AppError)) throw thrown;
      }
      clearTimeout(timer);
      await delay(RETRY_MS);
    }
  }

  #onEvent({ snapshot, region, gone, token }: Record<string, unknown>): void {
    if (snapshot !== undefined) {
      this.#regions.clear();
      for (const it of (snapshot as { regions: PlacedRegion[] }).regions) this.#regions.set(it.region, it.instances);
    }
    if (region !== undefined) this.#regions.set((region as PlacedRegion).region, (region as PlacedRegion).instances);
    if (gone !== undefined) this.#regions.delete(gone as string);
    if (token !== undefined) this.#token = token as string;
  }
}
