/** Tests which apps a list of names and patterns declares local. */
import { expect, test } from "vitest";
import { LOCAL_PATTERN, LocalApps } from "./local-apps.ts";

test.each([
  ["db", "db", true],
  ["db", "db2", false],
  ["db", "DB", true],
  ["Shop-*", "shop-db", true],
  ["shop-*", "shop", false],
  ["*-db", "shop-db", true],
  ["*-db", "shop-db-proxy", false],
  ["*-db-*", "shop-db-proxy", true],
  ["a*a", "a", false],
  ["a*b*b", "ab", false],
  ["a*b*b", "abb", true],
  ["a.c", "abc", false],
  ["*", "web", true],
])("the pattern %s and the app %s: %s", (pattern, app, isLocal) => {
  expect(new LocalApps([pattern]).has(app)).toBe(isLocal);
});

test("no app is local without a pattern", () => {
  expect(new LocalApps().has("db")).toBe(false);
});

test("equal rules have equal lists of patterns", () => {
  expect(new LocalApps(["db", "Cache", "DB"]).patterns).toEqual(["cache", "db"]);
});

test.each(["", "db,cache", "db cache", "db\u0000", "d".repeat(256)])("%j is not a pattern", (text) => {
  expect(LOCAL_PATTERN.test(text)).toBe(false);
});
