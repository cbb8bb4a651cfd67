/**
 * Follows one app in one region through a stream from one of its agents. If that agent fails or falls silent, the next one is
 * used. Without a stream, the region's state comes from the router's own index.
 */
import { setTimeout as delay } from "node:timers/promises";
import { AppError, messageOf } from "@patina/base";
import { PatinaClient } from "@patina/api";
import type { DownWorkers, Moves } from "@patina/endpoints";
import {
  gradeOf,
  type InstanceRow,
  type PlacedRegion,
  type RegionState,
  type Route,
  type RouterConfig,
} from "@patina/router";
import { systemNow } from "@patina/system";

interface RegionLine {
  /** Of the region: a region restored under its name has a higher one. */
  readonly generation?: number;
  readonly class?: "serving" | "standby" | null;
  readonly machines?: readonly InstanceRow[];
  readonly hosts?: DownWorkers;
  readonly moves?: Moves;
  readonly left_out?: number;
  /** More than 0 while the agent has not caught up with its region. */
  readonly age_ms?: number;
}

export interface RegionWatchOptions {
  readonly app: string;
  readonly region: string;
  readonly config: RouterConfig;
  readonly stateOf: () => RegionState | undefined;
  readonly routeOf: () => Route | undefined;
  /** Called with the region's new state; undefined if it does not have the app. */
  readonly onState: (state: PlacedRegion | undefined) => void;
}

/** An agent sends a line every five seconds. A frozen one must be left soon, or the watch keeps listing its machines. */
const SILENT_MAX_MS = 8000;
const RETRY_MIN_MS = 100;
const RETRY_MAX_MS = 5000;

export class RegionWatch {
  readonly #options: RegionWatchOptions;
  readonly #closed = new AbortController();
  /** Cancels the current stream. One shared signal would collect a listener with every retry. */
  #attempt = new AbortController();
  /** Streams that ended, which chooses the next agent. */
  #ended = 0;
  /** Streams that ended without a valid line since the last one, which sets the wait. */
  #failures = 0;
  /** The region's last state, and when it came. */
  #last: { readonly state: PlacedRegion; readonly atMs: number } | undefined;

  constructor(options: RegionWatchOptions) {
    this.#options = options;
    void this.#follow();
  }

  close(): void {
    this.#closed.abort();
    this.#attempt.abort();
  }

  async #follow(): Promise<void> {
    const { signal } = this.#closed;
    while (!signal.aborted) {
      const reason = await this.#followOne().catch(messageOf);
      this.#ended++;
      if (signal.aborted) return;
      this.#options.onState(this.#fromIndex(reason));
      const afterMs = Math.min(RETRY_MAX_MS, RETRY_MIN_MS * 2 ** Math.min(this.#failures++, 10));
      await delay(afterMs, undefined, { signal }).catch(() => undefined); // The wait was cancelled, and so the loop ends.
    }
  }

  /** Resolves with the reason when the stream ends. */
  async #followOne(): Promise<string> {
    const { app, config, stateOf } = this.#options;
    const apis = stateOf()?.apis ?? [];
    const api = apis[this.#ended % Math.max(1, apis.length)];
    if (api === undefined) return "no agent address is known for this region";
    const attempt = (this.#attempt = new AbortController());
    const { signal } = attempt;
    let timer = setTimeout(() => attempt.abort(), config.askTimeoutMs);
    const path = `/v1/apps/${encodeURIComponent(app)}/watch?limit=${config.instancesMax}`;
    try {
      for await (const line of new PatinaClient(api).events(path, { timeoutMs: 0, signal })) {
        clearTimeout(timer);
        timer = setTimeout(() => attempt.abort(), SILENT_MAX_MS);
        this.#onLine(line);
      }
      return `${api} ended the watch`;
    } catch (thrown) {
      if (signal.aborted) return `${api} is silent`;
      throw thrown;
    } finally {
      clearTimeout(timer);
    }
  }

  #onLine(line: RegionLine): void {
    const { region, stateOf, routeOf, onState } = this.#options;
    const { class: cls, machines, generation = 0, age_ms: ageMs = 0, left_out: leftOut, hosts, moves } = line;
    if (cls === undefined || machines === undefined) return; // A keep-alive line.
    if (generation < Math.max(stateOf()?.generation ?? 0, routeOf()?.generation ?? 0)) {
      throw new AppError("not-ready", `generation ${generation} of ${region} was replaced`);
    }
    this.#failures = 0;
    this.#last = undefined;
    if (cls === null) return onState(undefined);
    const grade = ageMs === 0 ? "live" : "stale";
    const more = {
      ...(leftOut === undefined ? {} : { leftOut }),
      ...(hosts === undefined ? {} : { hosts }),
      ...(moves === undefined ? {} : { moves }),
    };
    const state: PlacedRegion = { region, class: cls, grade, ageMs, source: "region", instances: machines, ...more };
    this.#last = { state, atMs: systemNow().monotonicMs - ageMs };
    onState(state);
  }

  #fromIndex(note: string): PlacedRegion | undefined {
    const { region, config, stateOf, routeOf } = this.#options;
    const route = routeOf();
    if (route === undefined) return undefined;
    const now = systemNow();
    const { grade, ageMs } = gradeOf(stateOf(), now, config);
    const silentMs = now.monotonicMs - (this.#last?.atMs ?? -Infinity);
    if (this.#last !== undefined && silentMs <= config.silentKeepMs) {
      return { ...this.#last.state, class: route.class, grade, ageMs: Math.ceil(silentMs), source: "kept", note };
    }
    return { region, class: route.class, grade, ageMs, source: "index", instances: [], note };
  }
}
