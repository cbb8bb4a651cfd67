/** Keeps the rows of one source equal to its services and their health. While the source or the agent is down, the rows stay. */
import { setTimeout as delay } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { messageOf } from "@patina/base";
import type { Service } from "@patina/consul-protocol";
import { formatAddress } from "@patina/endpoints";
import type { OwnRows, Row } from "./own-rows.js";
import { RunningCheck } from "./running-check.js";

export interface Found extends Service {
  /** What the source itself knows. A failing check turns `started` into `stopped`. */
  readonly state?: "created" | "started" | "stopped";
  /** The reason why it is to get no traffic for now. Its checks run on. */
  readonly maintenance?: string | undefined;
  /** Nothing outside its worker can connect to it. */
  readonly isUnreachable?: boolean;
}

export interface Listing {
  readonly services: readonly Found[];
  readonly problems: readonly string[];
  /** False if services may be missing from the list. Then no row is deleted. */
  readonly isWhole: boolean;
}

export interface Source {
  list(): Promise<Listing>;
  /** A service has failed a check for too long. */
  giveUp?(id: string): void;
}

export interface RegistrarOptions {
  readonly source: Source;
  readonly rows: OwnRows;
  /** The worker's address. */
  readonly host: string;
  readonly say: (text: string) => void;
}

/** A deploy causes several events for each container. */
const GATHER_MS = 50;
const FULL_PASS_EVERY_MS = 30_000;
const RETRY_AFTER_MS = 1000;

export class Registrar {
  readonly #options: RegistrarOptions;
  readonly #running = new Map<string, { readonly service: Found; readonly checks: readonly RunningCheck[] }>();
  /** Services whose rows said `started` at the start. Their checks begin as passing, so that a restart takes nothing down. */
  readonly #wereStarted: Set<string>;
  #woken = new AbortController();

  private constructor(options: RegistrarOptions, wereStarted: Set<string>) {
    this.#options = options;
    this.#wereStarted = wereStarted;
  }

  static async open(options: RegistrarOptions): Promise<Registrar> {
    const { rows } = await options.rows.read();
    return new Registrar(options, new Set([...rows].filter(([, { state }]) => state === "started").map(([id]) => id)));
  }

  readonly wake = (): void => this.#woken.abort();

  checks(): { readonly service: string; readonly running: RunningCheck }[] {
    return [...this.#running].flatMap(([service, { checks }]) => checks.map((running) => ({ service, running })));
  }

  /** Starts and stops checks. A service that changes keeps the results of its checks while its address stays. */
  follow(services: readonly Found[]): void {
    const before = new Map(this.#running);
    this.#running.clear();
    for (const service of services) {
      const { id, host, port, state = "started" } = service;
      const known = before.get(id);
      if (known !== undefined && isDeepStrictEqual(known.service, service)) {
        before.delete(id);
        this.#running.set(id, known);
        continue;
      }
      const earlier = known?.service.host === host && known.service.port === port ? known.checks : [];
      const wasStarted = this.#wereStarted.delete(id);
      const events = { onChanged: this.wake, onGivenUp: () => this.#options.source.giveUp?.(id) };
      const checks = (state === "started" ? service.checks : []).map((check) => {
        const first =
          earlier.find((it) => it.check.id === check.id)?.status ??
          (wasStarted ? "passing" : (check.initial ?? "critical"));
        return new RunningCheck(check, { host: host || this.#options.host, port }, first, events);
      });
      this.#running.set(id, { service, checks });
    }
    for (const { checks } of before.values()) for (const check of checks) check.stop();
  }

  async run(stop: AbortSignal): Promise<void> {
    const { source, rows, say } = this.#options;
    stop.addEventListener("abort", this.wake);
    for (let said = new Set<string>(); !stop.aborted; await delay(GATHER_MS)) {
      const { signal } = (this.#woken = new AbortController());
      let [problems, pauseMs] = [new Set<string>(), FULL_PASS_EVERY_MS];
      try {
        const listing = await source.list();
        this.follow(listing.services);
        problems = new Set([...listing.problems, ...(await rows.write(this.#wanted(), listing.isWhole, say))]);
      } catch (thrown) {
        [problems, pauseMs] = [new Set([`the rows stay as they are: ${messageOf(thrown)}`]), RETRY_AFTER_MS];
      }
      for (const problem of problems) if (!said.has(problem)) say(problem);
      said = problems;
      await delay(pauseMs, undefined, { signal }).catch(() => undefined); // Something has changed.
    }
    this.follow([]);
  }

  #wanted(): Map<string, Row> {
    const json = (value: object): string => (Object.keys(value).length === 0 ? "" : JSON.stringify(value));
    return new Map(
      [...this.#running].map(([id, { service, checks }]) => {
        const { app, host, port, tags, meta, isUnreachable = false } = service;
        const isOut = service.maintenance !== undefined || checks.some(({ status }) => status === "critical");
        const state = isOut ? "stopped" : (service.state ?? "started");
        return [
          id,
          {
            app,
            state,
            address: isUnreachable ? "" : formatAddress(host || this.#options.host, port),
            tags: json(tags),
            meta: json(meta),
          },
        ];
      }),
    );
  }
}
