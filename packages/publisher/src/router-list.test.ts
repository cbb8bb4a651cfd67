/** How a worker's list of global agents follows the global tier. */
import { expect, test } from "vitest";
import { afterAnswers, LEARNED_ROUTERS_MAX, type RouterList, routersInOrder, withRouters } from "./router-list.ts";

const [A, B, C] = ["https://a:8080", "https://b:8080", "https://c:8080"];
const FIRST: RouterList = { configured: [A], learned: [], silent: [] };
const BOTH: RouterList = { ...FIRST, learned: [B] };
const after = (list: RouterList, answers: Record<string, string[]>): RouterList =>
  afterAnswers(list, new Map(Object.entries(answers)));

test("a learned router comes after a configured one, unless that is silent", () => {
  expect(routersInOrder(after(FIRST, { [A]: [A, B] }), "iad")).toEqual([A, B]);
  const replaced = after(BOTH, { [B]: [B] });
  expect(routersInOrder(replaced, "iad")).toEqual([B, A]);
  expect(routersInOrder(after(replaced, { [A]: [A, B], [B]: [A, B] }), "iad")).toEqual([A, B]);
});

test("a learned router is dropped once it is silent and no other names it", () => {
  expect(after(BOTH, { [A]: [A, B] })).toEqual({ ...BOTH, silent: [B] });
  expect(after(BOTH, { [A]: [A], [B]: [B] })).toEqual(BOTH);
  expect(after(BOTH, { [A]: [A, C] })).toEqual({ ...FIRST, learned: [C] });
});

test("an outage of all routers drops none", () => {
  expect(after(BOTH, {}).learned).toEqual([B]);
});

test("plain HTTP is learned only where it is configured, and nonsense never", () => {
  const heard = ["http://b:8080", "file:///etc", "", A];
  expect(withRouters(FIRST, heard)).toEqual(FIRST);
  expect(withRouters({ ...FIRST, configured: ["http://a:8080"] }, heard).learned).toEqual(["http://b:8080", A]);
});

test("a full list still takes a new address", () => {
  const full = withRouters(
    FIRST,
    Array.from({ length: 100 }, (_, n) => `https://a${n}:8080`),
  );
  const { learned } = withRouters(full, [C]);
  expect([learned.length, learned.includes(C)]).toEqual([LEARNED_ROUTERS_MAX, true]);
});
