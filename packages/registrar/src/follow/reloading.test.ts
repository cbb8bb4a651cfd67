/** When a loss of services or checks counts. A real reload is in `ops/e2e`. */
import { expect, test } from "vitest";
import { entriesOf, listedCheck, listedService } from "./agent-state.ts";
import { type ConsulSnapshot, SteadyView } from "./reloading.ts";

const named = (prefix: string, length: number): string[] => Array.from({ length }, (_, at) => `${prefix}-${at}`);

/** Each service in `failing` has a critical check. */
function lookOf(services: readonly string[], failing: readonly string[] = services): ConsulSnapshot {
  return {
    services: services.map((ID) => listedService.parse({ ID, Service: "app" })),
    checks: failing.map((id) => listedCheck.parse({ CheckID: `of-${id}`, ServiceID: id, Status: "critical" })),
  };
}

/** For each look, by id, whether the service fails. Consul confirms every loss. */
function play(looks: readonly ConsulSnapshot[]): Map<string, boolean>[] {
  const view = new SteadyView();
  return looks.map((look) => {
    view.observe(look);
    view.forget(view.lostServiceIds);
    const { services, checks } = view.snapshot();
    return new Map([...entriesOf(services, checks)].map(([id, it]) => [id, it.service?.results?.length !== 0]));
  });
}

/** The looks during a reload that takes `down` services away for each look, and then loads `up` services or checks. */
function reload(ids: readonly string[], down: number, up: number): ConsulSnapshot[] {
  const counts = (step: number): number[] => named("", Math.ceil(ids.length / step)).map((_, at) => (at + 1) * step);
  return [
    ...counts(down).map((count) => lookOf(ids.slice(count))),
    ...counts(up).map((count) => lookOf(ids.toReversed().slice(0, count), [])),
    ...counts(up).map((count) => lookOf(ids, ids.toReversed().slice(0, count))),
  ];
}

/** The services that are up at a look, of `count` that are down for `down` of every `period` looks. */
function looping(count: number, period: number, down: number, look: number, isInStep: boolean): string[] {
  return named("loop", count).filter((_, at) => (look + (isInStep ? 0 : at)) % period >= down);
}

function expectAllFail(ids: readonly string[], looks: readonly ConsulSnapshot[]): void {
  for (const states of play([lookOf(ids), ...looks])) expect(ids.filter((id) => states.get(id) !== true)).toEqual([]);
}

test("a loss counts after three further looks, also while a deploy takes more away", () => {
  const ids = named("web", 8);
  const sizes = play([0, 1, 3, 5, 7, 7, 7, 7].map((gone) => lookOf(ids.slice(gone)))).map(({ size }) => size);
  expect(sizes).toEqual([8, 8, 8, 8, 7, 5, 3, 1]);
});

test.each([
  { services: 400, down: 400, up: 100 },
  { services: 100, down: 25, up: 10 },
  { services: 30, down: 30, up: 1 },
  { services: 6, down: 2, up: 1 },
])("a reload of $services services, $up for each look, removes none and starts none", ({ services, down, up }) => {
  const ids = named("web", services);
  expectAllFail(ids, reload(ids, down, up));
});

test("a reload that begins before a look has seen the end of the last one changes nothing", () => {
  const ids = named("web", 40);
  expectAllFail(ids, [...reload(ids, 40, 4).slice(-3, -1), ...reload(ids, 40, 4)]);
});

test("reloads in a row change nothing, although each look lacks other checks, and one check is missing in all", () => {
  const ids = named("web", 60);
  const looks = named("", 12).map((_, look) =>
    lookOf(
      ids,
      ids.filter((_id, at) => at > 0 && (at + look) % 3 > 0),
    ),
  );
  expectAllFail(ids, looks);
});

test("a service that a reload has left out is removed afterwards", () => {
  const ids = named("web", 30);
  const kept = ids.slice(1);
  const states = play([lookOf(ids), ...reload(kept, 30, 10), ...named("", 3).map(() => lookOf(kept))]);
  expect(states.map((it) => it.get("web-0")).slice(-2)).toEqual([true, undefined]);
});

test("a service that a reload adds waits for its check", () => {
  const ids = named("web", 10);
  const states = play([lookOf(ids), ...reload([...ids, "new"], 11, 2).slice(1)]).map((it) => it.get("new"));
  expect(states).not.toContain(false);
  expect(states.at(-1)).toBe(true);
});

test("a failing service whose check goes first does not pass before it is removed", () => {
  const looks = [lookOf(["db"]), lookOf(["db"], []), lookOf(["db"], []), ...named("", 4).map(() => lookOf([]))];
  expect(play(looks).map((it) => it.get("db"))).toEqual([true, true, true, true, true, true, undefined]);
});

test.each([
  { count: 20, period: 20, down: 10, isInStep: false },
  { count: 100, period: 20, down: 2, isInStep: false },
  { count: 100, period: 20, down: 10, isInStep: true },
  { count: 60, period: 60, down: 3, isInStep: false },
  { count: 100, period: 4, down: 2, isInStep: false },
  { count: 30, period: 2, down: 1, isInStep: true },
])("$count services that restart every $period looks hold up no neighbour", ({ count, period, down, isInStep }) => {
  const [changeAt, withinLooks] = [20, 12];
  const looks = named("", changeAt + withinLooks + 1).map((_, at) => {
    const up = looping(count, period, down, at, isInStep);
    return at < changeAt
      ? lookOf([...up, "breaks", "leaves", "loses-check"], [...up, "loses-check"])
      : lookOf([...up, "breaks", "joins", "loses-check"], [...up, "breaks"]);
  });
  const states = play(looks);
  const at = (look: number): unknown[] =>
    ["breaks", "leaves", "joins", "loses-check"].map((id) => states[look]?.get(id));
  expect(at(changeAt - 1)).toEqual([false, false, undefined, true]);
  expect(at(changeAt)[0]).toBe(true);
  expect(at(changeAt + withinLooks)).toEqual([true, undefined, false, false]);
});
