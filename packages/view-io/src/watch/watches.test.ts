/** Watches of a region that is served on a real socket. */
import { defaultEndpointRules as rules } from "@patina/endpoints";
import { afterEach, beforeEach, expect, test } from "vitest";
import { type ServedRegion, serveRegion } from "../testing/served-region.ts";
import type { Watcher } from "./watcher.ts";
import { type defaultWatchLimits, Watches } from "./watches.ts";

let region: ServedRegion;
let watches: Watches;

beforeEach(async () => {
  region = await serveRegion();
  watches = new Watches({ view: region.router.view, rules, isOff: () => false });
});

afterEach(async () => {
  watches.close();
  await region.close();
});

async function next(watcher: Watcher): Promise<unknown[]> {
  await watcher.ready();
  return watcher.take().map(({ text }) => JSON.parse(text) as unknown);
}

function limitTo(limits: Partial<typeof defaultWatchLimits>): void {
  watches = new Watches({ view: region.router.view, rules, isOff: () => false, limits });
}

test("a client that returns with its token gets the changes that it has missed", async () => {
  region.place("web", [{ id: 1 }]);
  const [first, other] = [await watches.open("web", undefined), await watches.open("web", undefined)];
  const [snapshot] = await next(first);
  first.close();
  await next(other);
  region.place("web", [{ id: 1 }, { id: 2 }]);
  await next(other);
  other.close();
  const again = await watches.open("web", (snapshot as { token: string }).token);
  expect(await next(again)).toMatchObject([{ region: { region: "iad", instances: [{}, {}] } }]);
});

test("an agent that is stopping accepts no watch", async () => {
  region.place("web", [{ id: 1 }]);
  const opening = watches.open("web", undefined);
  watches.close();
  await expect(opening).rejects.toMatchObject({ code: "not-ready" });
  expect(watches.watchers).toBe(0);
});

test.each([{ appsMax: 2 }, { watchersMax: 2 }])(
  "with %o, a lone caller has all, and gives way to another",
  async (limits) => {
    limitTo(limits);
    const [oldest, kept] = [await watches.open("a", undefined, "greedy"), await watches.open("b", undefined, "greedy")];
    await expect(watches.open("c", undefined, "greedy")).rejects.toMatchObject({ code: "too-many" });
    await expect(watches.open("x".repeat(256), undefined, "other")).rejects.toMatchObject({ code: "bad-request" });
    expect(watches.watchers).toBe(2);
    expect(await next(await watches.open("c", undefined, "other"))).toMatchObject([{ snapshot: { app: "c" } }]);
    await expect(oldest.ready()).rejects.toMatchObject({ code: "too-many" });
    await expect(watches.open("a", undefined, "greedy")).rejects.toMatchObject({ code: "too-many" });
    kept.close();
    expect(await next(await watches.open("a", undefined, "greedy"))).toMatchObject([{ snapshot: { app: "a" } }]);
  },
);

test("all histories together have a limit", async () => {
  limitTo({ historiesCharsMax: 1 });
  region.place("web", [{ id: 0 }]);
  const [slow, prompt] = [await watches.open("web", undefined), await watches.open("web", undefined)];
  await Promise.all([next(slow), next(prompt)]);
  for (const id of [1, 2]) {
    region.place("web", [{ id }]);
    expect(await next(prompt)).toMatchObject([{ region: { instances: [{ id }] } }]);
  }
  expect(await next(slow)).toMatchObject([{ lagged: 2 }, { snapshot: { regions: [{ instances: [{ id: 2 }] }] } }]);
});

test("an app whose state cannot be written ends its own watches, and can be watched again", async () => {
  let isBroken = false;
  const failing = Object.defineProperty({ ...rules }, "addressColumn", {
    get: () => (isBroken ? "x".repeat(2 ** 30) : rules.addressColumn),
  });
  watches = new Watches({ view: region.router.view, rules: failing, isOff: () => false });
  for (const app of ["web", "db"]) region.place(app, [{ id: 1 }]);
  const [web, db] = [await watches.open("web", undefined), await watches.open("db", undefined)];
  await Promise.all([next(web), next(db)]);
  isBroken = true;
  region.place("web", [{ id: 2 }]);
  await expect(web.ready()).rejects.toMatchObject({ code: "internal" });
  isBroken = false;
  region.place("db", [{ id: 2 }]);
  expect(await next(db)).toMatchObject([{ region: {} }]);
  expect(await next(await watches.open("web", undefined))).toMatchObject([{ snapshot: {} }]);
});

test("each question about an app gets its own list, and one caller's many questions give way to another's", async () => {
  limitTo({ questionsPerAppMax: 3 });
  const machine = (id: string) => ({ id, tags: id, address: `${id}:80` });
  region.place("web", [machine("blue")]);
  const open = async (tag: string, caller: string) => watches.open("web", undefined, caller, { tags: [tag] });
  const [oldest, blue] = [await open("x", "greedy"), await open("blue", "greedy"), await open("y", "greedy")];
  await expect(open("z", "greedy")).rejects.toMatchObject({ code: "too-many" });
  const green = await open("green", "modest");
  await expect(oldest.ready()).rejects.toMatchObject({ code: "too-many" });
  expect([await next(blue), await next(green)]).toMatchObject([
    [{ snapshot: { endpoints: [{ id: "blue" }] } }],
    [{ snapshot: { endpoints: [] } }],
  ]);
  region.place("web", [machine("green")]);
  expect([await next(blue), await next(green)]).toMatchObject([
    [{ endpoints: [] }],
    [{ endpoints: [{ id: "green" }] }],
  ]);
});
