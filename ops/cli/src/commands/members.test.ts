/** How `members evict` selects a member by its worker name or node id. */
import { expect, test } from "vitest";
import { findMember } from "./members.ts";

const WORKERS = [
  { worker: "web", node: "aa11" },
  { worker: "web", node: "aa22" },
  { worker: "aa1", node: "bb33" },
];
const NODE_IDS = WORKERS.map(({ node }) => node);

test.each([
  ["aa1", "bb33"],
  ["aa2", "aa22"],
  ["cc", undefined],
])("%s selects %s", (text, node) => {
  expect(findMember(text, "iad", NODE_IDS, WORKERS)).toBe(node);
});

test.each([
  ["web", "node ids instead: aa11, aa22"],
  ["aa", "more digits"],
])("%s is ambiguous, and the hint asks for %s", (text, hint) => {
  expect(() => findMember(text, "iad", NODE_IDS, WORKERS)).toThrow(
    expect.objectContaining({ code: "bad-request", hint: expect.stringContaining(hint) }),
  );
});
