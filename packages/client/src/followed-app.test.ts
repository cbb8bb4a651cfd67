/** Which agent a followed app listens to, and the age that it reports. The agents are scripted, and the clock is simulated. */
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { followApp, type LiveApp } from "./followed-app.ts";
import { Transit, UNREPORTED_MS } from "./list-age.ts";
import { connect } from "./patina.ts";
import type { Placement } from "./placement.ts";
import { AVOID_SLOW_FOR_MS, SEARCH_EVERY_MAX_MS } from "./scout.ts";
import { KEEP_NEWER_MS } from "./watching.ts";

const KEEP_ALIVE_MS = 4000;
const NO_ROUTER = "(all others)";

interface Knowledge {
  /** The ids of machines, each beginning with its region. */
  readonly machines: readonly string[];
  readonly missing?: readonly string[];
  /** Since when the missing regions have been out of date. */
  readonly staleSinceMs?: number;
}

class Agent {
  /** `down`, or a status to refuse every request with. */
  fault: "down" | number | undefined;
  refusesWatches = false;
  /** Requests wait for this, as they do while a link is down. */
  linkUp = Promise.resolve();
  /** False for an agent of 0.4.0. */
  hasAges = true;
  readonly asked = { watch: 0, endpoints: 0 };
  readonly #streams = new Set<{ send: () => void; end: () => void }>();
  #knowledge: Knowledge;

  constructor(knowledge: Knowledge) {
    this.#knowledge = knowledge;
  }

  learn(knowledge: Knowledge): void {
    this.#knowledge = knowledge;
    for (const { send } of this.#streams) send();
  }

  stop(): void {
    this.fault = "down";
    for (const { end } of this.#streams) end();
  }

  answer(url: URL, signal: AbortSignal | null | undefined): Response {
    const route = url.pathname.endsWith("/watch") ? "watch" : "endpoints";
    this.asked[route]++;
    if (this.fault === "down") throw new Error("connection refused");
    if (this.fault !== undefined) return Response.json({ code: "credential-refused" }, { status: this.fault });
    if (route === "endpoints") return Response.json(this.#list());
    if (this.refusesWatches) return Response.json({ code: "switched-off" }, { status: 503 });
    const [hasAges, openedMs] = [this.hasAges && url.searchParams.has("ages"), performance.now()];
    const start = (body: ReadableStreamDefaultController<Uint8Array>): void => {
      const write = (text: string): void => body.enqueue(Buffer.from(text));
      const age = (): object => ({ ageMs: this.#list().ageMs, openMs: performance.now() - openedMs });
      const keepAlive = (): void => write(hasAges ? `${JSON.stringify(age())}\n` : " ");
      const timer = setInterval(keepAlive, KEEP_ALIVE_MS);
      const send = (): void => {
        write(`${JSON.stringify({ snapshot: this.#snapshot(), token: "1" })}\n`);
        keepAlive();
      };
      const end = (): void => {
        clearInterval(timer);
        if (this.#streams.delete(stream)) body.error(new Error("connection reset"));
      };
      const stream = { send, end };
      this.#streams.add(stream);
      signal?.addEventListener("abort", end);
      send();
    };
    return new Response(new ReadableStream({ start }), { headers: hasAges ? { "patina-ages": "true" } : {} });
  }

  #list() {
    const { machines, missing = [], staleSinceMs } = this.#knowledge;
    return {
      result: "found",
      endpoints: machines.map((id) => ({ id, region: id.slice(0, 3), host: id, health: "passing" })),
      complete: missing.length === 0,
      missing: missing.map((region) => ({ region, reason: "silent" })),
      ageMs: staleSinceMs === undefined ? 100 : performance.now() - staleSinceMs,
    };
  }

  #snapshot(): object {
    const { endpoints, complete, missing, ageMs } = this.#list();
    const regions = [...new Set(endpoints.map(({ region }) => region))].map((region) =>
      missing.some((it) => it.region === region)
        ? { region, grade: "stale", ageMs }
        : { region, grade: "live", ageMs: 0 },
    );
    return { app: "web", regions, endpoints, complete };
  }
}

async function follow(...agents: readonly Agent[]): Promise<LiveApp> {
  const fetch = async (text: string, { signal }: RequestInit): Promise<Response> => {
    const url = new URL(text);
    const agent = agents[Number(url.port) - 1];
    await agent?.linkUp;
    return agent?.answer(url, signal) ?? Response.error();
  };
  const urls = agents.map((_, at) => `http://agent.test:${at + 1}`);
  const following = followApp(connect(urls, { fetch, onRetry: () => undefined }), "web");
  await pass(10);
  const app = await following;
  onTestFinished(() => app.close());
  return app;
}

const pass = async (ms: number): Promise<unknown> => vi.advanceTimersByTimeAsync(ms);
const idsOf = ({ endpoints }: LiveApp): string => endpoints.map(({ id }) => id).join();
const cutOff = (machines: readonly string[], staleSinceMs = performance.now()): Knowledge => ({
  machines,
  missing: ["iad", NO_ROUTER],
  staleSinceMs,
});

beforeEach(() => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval", "performance", "Date"] });
});
afterEach(() => void vi.useRealTimers());

test("an address that refuses does not keep a followed app from its agent's return", async () => {
  const [a, b] = [new Agent({ machines: ["iad-old"] }), new Agent({ machines: [] })];
  b.fault = 401;
  const app = await follow(a, b);
  a.stop();
  await pass(60_000);
  expect(idsOf(app)).toBe("iad-old");
  expect(b.asked.watch).toBeLessThan(40);
  a.learn({ machines: ["iad-new"] });
  a.fault = undefined;
  await pass(5100);
  expect(idsOf(app)).toBe("iad-new");
});

test.each<[string, string[]]>([
  ["complete", []],
  ["incomplete, too", ["iad"]],
  ["without a lost region", ["syd"]],
])("a followed app leaves an agent that is cut off for one whose list is %s, and returns later", async (_, missing) => {
  const [a, b] = [new Agent({ machines: ["iad-old"] }), new Agent({ machines: ["iad-new"], missing })];
  const app = await follow(a, b);
  a.learn(cutOff(["iad-old"]));
  await pass(1000);
  expect([idsOf(app), app.complete]).toEqual(["iad-old", false]);
  await pass(2000);
  expect([idsOf(app), app.complete]).toEqual(["iad-new", missing.length === 0]);
  for (let second = 0; second < 60; second++) {
    await pass(1000);
    expect(idsOf(app)).toBe("iad-new");
  }
  a.learn({ machines: ["iad-newer"] });
  await pass(SEARCH_EVERY_MAX_MS + 1000);
  expect([idsOf(app), app.complete]).toEqual(["iad-newer", true]);
});

test.each<[string, Knowledge, Knowledge]>([
  ["lacks the same region", { machines: ["iad-a"], missing: ["syd"] }, { machines: ["iad-b"], missing: ["syd"] }],
  ["is cut off", { machines: ["iad-a"], missing: ["syd"] }, cutOff(["iad-b"], 0)],
  ["lacks the near region", { machines: ["iad-a"], missing: [NO_ROUTER] }, { machines: ["iad-b"], missing: ["iad"] }],
  [
    "is younger only because it has never heard of a region",
    { machines: ["iad-a", "fra-a"], missing: [NO_ROUTER], staleSinceMs: -60_000 },
    { machines: ["iad-b"], missing: [NO_ROUTER] },
  ],
  ["would send the traffic far away", { machines: ["iad-a"], missing: [NO_ROUTER] }, { machines: ["fra-b", "iad-b"] }],
])("an incomplete list stays, with few questions, if the other agent %s", async (_, own, other) => {
  const [a, b] = [new Agent(own), new Agent(other)];
  const app = await follow(a, b);
  await pass(120_000);
  expect([idsOf(app), a.asked.watch, b.asked.watch]).toEqual([own.machines.join(), 1, 0]);
  expect(b.asked.endpoints).toBeGreaterThan(10);
  expect(b.asked.endpoints).toBeLessThan(120_000 / SEARCH_EVERY_MAX_MS + 3);
});

test("on a flapping host, a followed app keeps the list that has the local machine", async () => {
  const [own, peer] = [new Agent({ machines: ["iad-local", "iad-peer"] }), new Agent({ machines: ["iad-peer"] })];
  const app = await follow(own, peer);
  for (let flap = 0; flap < 10; flap++) {
    peer.linkUp = new Promise((resolve) => setTimeout(resolve, 9000));
    await pass(4000);
    own.learn(cutOff(["iad-local", "iad-peer"]));
    await pass(10_000);
    expect(idsOf(app)).toBe("iad-local,iad-peer");
  }
  await pass(AVOID_SLOW_FOR_MS + SEARCH_EVERY_MAX_MS);
  expect(idsOf(app)).toBe("iad-peer");
});

test("of two agents with the same gaps, the much younger one is followed, unless it refuses watches", async () => {
  const [a, b] = [new Agent(cutOff(["iad-a"], -60_000)), new Agent(cutOff(["iad-b"]))];
  b.refusesWatches = true;
  const app = await follow(a, b);
  await pass(30_000);
  expect([idsOf(app), a.asked.watch]).toEqual(["iad-a", 1]);
  b.refusesWatches = false;
  await pass(60_000);
  expect([idsOf(app), a.asked.watch]).toEqual(["iad-b", 1]);
});

test("a failover to an agent with older data keeps the newer list, until that agent has had news for a while", async () => {
  const [a, b] = [new Agent({ machines: ["iad-new"] }), new Agent(cutOff(["iad-old"], -60_000))];
  const app = await follow(a, b);
  a.stop();
  await pass(2 * KEEP_NEWER_MS);
  expect([idsOf(app), b.asked.watch]).toEqual(["iad-new", 1]);
  expect(app.ageMs).toBeGreaterThan(2 * KEEP_NEWER_MS);
  b.learn(cutOff(["iad-survivor"], -60_000));
  await pass(10);
  expect([idsOf(app), app.complete]).toEqual(["iad-survivor", false]);
  expect(app.ageMs).toBeGreaterThan(2 * KEEP_NEWER_MS + 60_000);
});

test.each([
  [true, 100],
  [false, UNREPORTED_MS],
])("with age lines: %s, a quiet list stays young, and ages while its agent is away", async (hasAges, leastMs) => {
  const agent = Object.assign(new Agent({ machines: ["iad-a"] }), { hasAges });
  const app = await follow(agent);
  expect(app.ageMs).toBe(leastMs + 10);
  await pass(10 * KEEP_ALIVE_MS);
  expect(app.ageMs).toBe(leastMs + 10);
  agent.stop();
  await pass(30_000);
  expect(app.ageMs).toBe(leastMs + 30_010);
  agent.learn(cutOff(["iad-a"], performance.now() - 90_000));
  agent.fault = undefined;
  await pass(10_000);
  expect(app.ageMs).toBeGreaterThanOrEqual(100_000);
});

test("a line that was held up counts as old, and clocks that drift apart add nothing", () => {
  const transit = new Transit(0);
  expect(transit.delayMs({ openMs: 100 }, 120)).toBe(20);
  expect(transit.delayMs({ openMs: 4000 }, 12_000)).toBeGreaterThan(7990);
  const dayMs = 86_400_000;
  expect(transit.delayMs({ openMs: dayMs }, dayMs + 9000)).toBe(20);
});

test("a stand-in's list has an age, too", async () => {
  const placement: Placement = { app: "web", result: "absent", regions: [], endpoints: [], complete: true };
  const watch = async function* (): AsyncGenerator<Placement, void, void> {
    yield await Promise.resolve(placement);
  };
  const app = await followApp({ ...connect([]), watch }, "web");
  await pass(1000);
  expect([app.ageMs, app.complete]).toEqual([UNREPORTED_MS + 1000, true]);
});
