/** What the seeds of a year draw. */
import { LAST_RELEASE } from "@patina/testkit";
import { expect, test } from "vitest";
import { chosen } from "../runner/plan.ts";
import { ACCIDENTS, DAYS, LASTING, OPERATIONS, planYear } from "./plan.ts";

const YEARS = Array.from({ length: 20 }, (_, n) => planYear(n + 1));

test("a seed always draws the same year, and a part of it keeps its episodes", () => {
  expect(planYear(7)).toEqual(YEARS[6]);
  expect(planYear(8)).not.toEqual(YEARS[6]);
  expect(chosen(planYear(7), { only: ["2", "renew"] })).toEqual([planYear(7)[1], planYear(7).at(-1)]);
});

test("the first twenty seeds have every operation and every accident five times or more, and accidents overlap", () => {
  const episodes = YEARS.flat();
  const drawn = episodes
    .flatMap((episode) => [episode, ...episode.accidents, episode.lasting ?? []].flat())
    .map(({ kind }) => kind);
  expect([...OPERATIONS, ...ACCIDENTS].filter((name) => drawn.filter((it) => it === name).length < 5)).toEqual([]);
  expect(episodes.filter(({ accidents }) => accidents.length > 1).length).toBeGreaterThan(20);
});

test("any three seeds in a row let days pass during each lasting accident, and begin on today's release and on the last", () => {
  for (let first = 0; first + 3 <= YEARS.length; first++) {
    const years = YEARS.slice(first, first + 3);
    expect(new Set(years.flat().flatMap(({ lasting }) => lasting?.kind ?? []))).toEqual(new Set(LASTING));
    expect(new Set(years.map(([episode]) => episode?.from))).toEqual(new Set([undefined, LAST_RELEASE]));
  }
});

test("the seeds 1 to 3 play each kind of drop, a wrong clock, a clone, a full disk, a failing resolver and a damaged store", () => {
  const played = YEARS.slice(0, 3).flatMap((year) => year.flatMap(({ lasting }) => lasting?.kind ?? []));
  const drops = ["drop-all", "drop-mtu", "drop-tcp", "drop-udp"];
  const others = ["wrong-clock", "clone", "full-disk", "resolver-down", "store-damage"];
  expect(played).toEqual(expect.arrayContaining([...drops, ...others]));
});

test("any three seeds in a row play an abrupt scale-in, a reused name, an old disk and a router that is behind", () => {
  for (let first = 0; first + 3 <= YEARS.length; first++) {
    const played = YEARS.slice(first, first + 3).flatMap((year) => year.flatMap(({ lasting }) => lasting?.kind ?? []));
    expect(played).toEqual(expect.arrayContaining(["scale-in", "reused-name", "old-disk", "router-behind"]));
  }
});

test("days go forward, and end with the renewal", () => {
  for (const days of YEARS.map((year) => year.map(({ day }) => day))) {
    expect(days).toEqual(days.toSorted((a, b) => a - b));
    expect(days.at(-1)).toBe(DAYS.renewal);
  }
});
