/**
 * Starts apps in the region, and asks routers for them. No router may say that such an app is absent, if it was asked to wait for
 * the app's row, or if all agents have had the row for a while. It finds the app, or says that it cannot know.
 */
import type { Rng } from "@patina/base";
import { systemNow } from "@patina/system";
import { seconds } from "@patina/testkit";
import { type History, isKept, isOn, type Write } from "../history.ts";
import type { Region } from "../agents.ts";
import type { Client, Rows } from "./client.ts";

/** Few enough that the index takes back all apps that a lost region had started since its newest checkpoint. */
const NEW_APP_EVERY = 7;
/**
 * Routers may not know an app for this long: a region counts as fresh for 15 s after its last heartbeat, compares its index every
 * 15 s, and retries within 5 s. The simulator of all tiers allows the same three times.
 */
const SETTLED_AFTER_MS = 15_000 + 15_000 + 5000;
const INSERT = "INSERT INTO machines (id, app, role, state) VALUES (?, ?, ?, 'started')";

interface Placement {
  readonly result: "found" | "absent" | "unknown";
  readonly hasWaited?: boolean;
}

interface Answer extends Placement {
  readonly router: string;
  readonly query: string;
  /** How long after the acknowledgement of the app's row the router was asked. */
  readonly afterMs: number;
}

interface StartedApp {
  readonly app: string;
  readonly write: Write;
  readonly answers: Answer[];
  /** When all agents were first seen to have the row. */
  everywhereMs: number;
}

export class PlacementClient implements Client {
  readonly name = "placement";
  readonly perSecond = 4;
  readonly #region: Region;
  readonly #history: History;
  readonly #rng: Rng;
  readonly #apps: StartedApp[] = [];
  #steps = 0;

  constructor(region: Region, history: History, rng: Rng) {
    this.#region = region;
    this.#history = history;
    this.#rng = rng;
  }

  async step(): Promise<void> {
    if (this.#steps++ % NEW_APP_EVERY === 0) return this.#start();
    const started = this.#rng.pick(this.#apps);
    if (started === undefined) return;
    const { monotonicMs } = systemNow();
    if (started.everywhereMs === Infinity && this.#isEverywhere(started)) started.everywhereMs = monotonicMs;
    if (monotonicMs - started.everywhereMs >= SETTLED_AFTER_MS) await this.#ask(started, "");
  }

  check(rows: Rows): string[] {
    return this.#apps.flatMap(({ app, write, answers }) => {
      if (!isKept(write)) return [];
      const absent = answers.filter(({ result }) => result === "absent");
      return [
        ...(rows.has(app) ? [] : [`acknowledged and gone: ${app}`]),
        ...absent.map(
          ({ router, query, afterMs }) =>
            `${router} took ${app} for absent, asked with "${query}" ${seconds(afterMs)} after it was started at ${write.agent.name}`,
        ),
      ];
    });
  }

  /** Starts an app, and asks a router that must wait for it. */
  async #start(): Promise<void> {
    const app = `placed-${this.#steps}`;
    const agent = this.#region.random(this.#rng);
    const write = await this.#history.send(agent, async (id) => {
      const { actor_id: origin, version } = await agent.client.transact([[INSERT, [app, app, id]]]);
      return { origin, version };
    });
    if (write.committed === undefined) return;
    const started: StartedApp = { app, write, answers: [], everywhereMs: Infinity };
    this.#apps.push(started);
    await this.#ask(started, `?wait=${write.committed.origin}:${write.committed.version}`);
  }

  #isEverywhere({ write }: StartedApp): boolean {
    return this.#region.agents.every(({ disk }) => isOn(disk.holdings(), write));
  }

  async #ask({ app, write, answers }: StartedApp, query: string): Promise<void> {
    const afterMs = systemNow().monotonicMs - write.acknowledgedMs;
    const router = this.#region.router(this.#rng.float());
    const path = `/v1/apps/${app}/placement${query}`;
    const answer = await router.client.request<Placement>(path, { accept: [404, 503] }).catch(() => undefined);
    if (answer?.result !== undefined) answers.push({ ...answer, router: router.name, query, afterMs });
  }
}
