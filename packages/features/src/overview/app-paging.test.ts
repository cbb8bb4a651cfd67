/** Pages through the list of apps while the health of the cursor's app changes. */
import { HEALTH_GROUPS } from "@patina/contract";
import { beforeAll, expect, test } from "vitest";
import { groupOf, namesForPage } from "./app-paging.ts";
import { appsQuestionOf } from "./apps-question.ts";
import { RegionMap } from "./region-map.ts";

const BEFORE = { down: ["c", "f"], degraded: ["b", "e"] };
const map = new RegionMap("iad", {
  isStandalone: () => true,
  isWholeFleet: () => true,
  appClasses: async () => new Map(["a", "b", "c", "d", "e", "f", "g"].map((app) => [app, "serving"])),
  location: undefined,
});

beforeAll(async () => map.refresh());

function withAppIn(group: string, app: string): typeof BEFORE {
  const members = (name: keyof typeof BEFORE): string[] =>
    [...BEFORE[name].filter((it) => it !== app), ...(name === group ? [app] : [])].sort();
  return { down: members("down"), degraded: members("degraded") };
}

test.each([
  [{}, "cfbeadg"],
  [{ health: "unhealthy" }, "cfbe"],
  [{ health: "down" }, "cf"],
  [{ order: "name" }, "abcdefg"],
])("with %j, no other app is skipped or repeated when the cursor's app changes health", async (query, listing) => {
  for (const [at, after] of listing.split("").entries()) {
    const withoutGroup = appsQuestionOf({ ...query, after });
    const rest = listing.slice(at + 1);
    expect((await namesForPage(withoutGroup, BEFORE, map)).join("")).toBe(rest);
    const question = appsQuestionOf({ ...query, after, group: groupOf(after, withoutGroup, BEFORE) });
    for (const group of HEALTH_GROUPS) {
      const names = await namesForPage(question, withAppIn(group, after), map);
      expect(names.filter((app) => app !== after).join(""), `${after} moves to ${group}`).toBe(rest);
    }
  }
});

test("an unknown group is rejected", () => {
  expect(() => appsQuestionOf({ group: "up" })).toThrow("group=up is not down, degraded or other");
});
