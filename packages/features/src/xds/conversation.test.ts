/** Clients of a router's real view, while its assignments are full, fail, or are costly. Their time is virtual. */
import { defaultEndpointRules as rules } from "@patina/endpoints";
import type { Clock } from "@patina/view";
import { serveRegion } from "@patina/view-io/testing";
import { expect, onTestFinished, test } from "vitest";
import { type AssignmentParts, Assignments } from "./assignments.ts";
import { Conversation } from "./conversation.ts";
import { TYPE } from "./messages.ts";

class HandClock implements Clock {
  nowMs = 0;
  readonly #timers = new Set<{ readonly atMs: number; readonly run: () => void }>();

  now = () => ({ wallMs: this.nowMs, monotonicMs: this.nowMs });
  monotonicMs = (): number => this.nowMs;

  after(ms: number, run: () => void): () => void {
    const timer = { atMs: this.nowMs + ms, run };
    this.#timers.add(timer);
    return () => void this.#timers.delete(timer);
  }

  pass(ms: number): void {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs; this.nowMs++)
      for (const timer of this.#timers) if (timer.atMs <= this.nowMs && this.#timers.delete(timer)) timer.run();
  }
}

/** Each app has one machine, whose address ends with the app's place in the list. */
async function serve(apps: readonly string[], parts: Partial<AssignmentParts> = {}) {
  const [region, clock] = [await serveRegion(), new HandClock()];
  onTestFinished(region.close);
  for (const [at, app] of apps.entries()) region.place(app, [{ id: at, address: `10.0.0.${at}:80` }]);
  const { view } = region.router;
  const found = (): unknown[] => apps.map((app) => view.subscribeAndRead(app, "endpoints").endpoints()?.length);
  await expect.poll(found, { timeout: 20_000 }).toEqual(apps.map(() => 1));
  const assignments = new Assignments({ view, rules, clock, onFault: () => undefined, ...parts });
  onTestFinished(() => assignments.close());
  const client = (share: string, ...names: string[]) => {
    const [got, unserved]: [string[], string[]] = [[], []];
    const onDue = (): void => {
      for (let it = conversation.takeNextResponse(); it !== undefined; it = conversation.takeNextResponse())
        got.push(
          ...(Buffer.from(it)
            .toString()
            .match(/10\.0\.0\.\d/g) ?? []),
        );
    };
    const onUnserved = (name: string): void => void unserved.push(name);
    const idle = { assertMayAsk: () => undefined, onRefusal: () => undefined };
    const conversation = new Conversation("e", { assignments, clock, share, onDue, onUnserved, ...idle });
    conversation.handleRequest({
      node: null,
      typeUrl: TYPE.assignment,
      resourceNames: names,
      versionInfo: "",
      errorDetail: null,
    });
    clock.pass(100);
    return { got, unserved, end: () => conversation.end() };
  };
  return { clock, assignments, client };
}

test("one caller cannot take the reserve, and a refused name gets its list once there is room", async () => {
  const { clock, client } = await serve(["a", "b", "c", "d"], { limits: { pairsMax: 2, reserve: 1, reserveShare: 1 } });
  const first = client("greedy", "a", "b");
  const refused = client("greedy", "c", "");
  const other = client("other", "d");
  clock.pass(3000);
  expect([first.got, refused.got, other.got]).toEqual([["10.0.0.0", "10.0.0.1"], [], ["10.0.0.3"]]);
  first.end();
  clock.pass(3000);
  expect([refused.got, refused.unserved]).toEqual([["10.0.0.2"], ["c", ""]]);
});

test("an update that fails is reported once, holds up no other app, and is tried again", async () => {
  const faults: string[] = [];
  const { clock, assignments, client } = await serve(["a", "b"], { onFault: (app) => faults.push(app) });
  let tries = 0;
  assignments.subscribe("a", undefined, "", () => {
    if (++tries < 3) throw new Error("no memory");
  });
  const { got } = client("", "a", "b");
  expect(got).toContain("10.0.0.1");
  clock.pass(5000);
  expect([got.toSorted(), faults, tries]).toEqual([["10.0.0.0", "10.0.0.1"], ["a"], 3]);
});

test("an app whose lists are costly rests between them, and others do not wait for that", async () => {
  const { clock, assignments, client } = await serve(["large", "small"]);
  let built = 0;
  for (const near of ["iad", "fra"]) assignments.subscribe("large", near, "", () => (built++, (clock.nowMs += 200)));
  clock.pass(1);
  expect([client("", "small").got, built]).toEqual([["10.0.0.1"], 1]);
  clock.pass(800);
  expect(built).toBe(2);
});
