/** When an agent without its store believes that its peers have left it behind. */
import { expect, test } from "vitest";
import { judgeHearsay } from "./hearsay.ts";
import { SWITCH_LIMITS } from "./limits.ts";
import { type PollAnswer, sighted } from "./peers.ts";

const ANSWERS = {
  settled: { generation: 2, progress: "settled" },
  combining: { generation: 2, progress: "combining" },
  switched: { generation: 2, progress: "settling" },
  waiting: { generation: 1, progress: "waiting" },
  blocked: { generation: 1, progress: "blocked" },
  unconfirmed: { generation: 1, progress: "unconfirmed" },
  unaware: { generation: 1, progress: "settled" },
  starting: { generation: 2, progress: "starting" },
  exited: "exited",
  silent: "silent",
} satisfies Record<string, PollAnswer>;

type Peers = Record<string, keyof typeof ANSWERS | undefined>;

function judge(self: string, progress: Peers, nowMs = 0, confirmedMs?: number): number | undefined {
  const asked = Object.keys(progress);
  const polled = Object.entries(progress).flatMap(([node, it]) =>
    it ? [[node, sighted(undefined, ANSWERS[it], 0)] as const] : [],
  );
  return judgeHearsay(confirmedMs, {
    nowMs,
    self,
    generation: 1,
    members: [self, ...asked.filter((node) => node !== "removed")],
    asked,
    peers: Object.fromEntries(polled),
  });
}

test.each<[string, Peers, boolean]>([
  ["both peers have switched", { a: "settled", b: "combining" }, true],
  ["one has switched, and the other is in line", { a: "switched", b: "waiting" }, true],
  ["one has switched, and the other is blocked", { a: "settled", b: "blocked" }, true],
  ["most of those that respond have switched", { a: "settled", b: "settled", c: "unaware", d: "silent" }, true],
  ["its only peer has switched", { a: "settled" }, true],
  ["one has switched, and the other has stopped", { a: "settled", b: "exited" }, true],
  ["both are opening the new database, which may still fail", { a: "starting", b: "starting" }, false],
  ["none has switched", { a: "blocked", b: "waiting" }, false],
  ["only half have switched", { a: "settled", b: "unaware" }, false],
  ["the other has only heard of it too", { a: "settled", b: "unconfirmed" }, false],
  ["only a host that is not on the roster has switched", { removed: "settled" }, false],
  [
    "its only peer has switched, and a host that is not on the roster has not",
    { a: "settled", removed: "unaware" },
    true,
  ],
  ["a poll is still under way", { a: "settled", b: "settled", c: undefined }, false],
])("if %s", (_, peers, isLeftBehind) => {
  expect(judge("z", peers) !== undefined).toBe(isLeftBehind);
});

test.each(["a", "c", "d"])("if all reach only the faulty peer %s, exactly one agent believes it", (faulty) => {
  const members = ["a", "b", "c", "d"];
  const seenBy = (self: string): Peers =>
    Object.fromEntries(members.filter((it) => it !== self).map((it) => [it, it === faulty ? "settled" : "silent"]));
  expect(members.filter((self) => self !== faulty && judge(self, seenBy(self)) !== undefined)).toHaveLength(1);
});

test("a verdict outlasts a restart of the witnesses, but neither their absence nor their contradiction", () => {
  const hearsayMs = SWITCH_LIMITS.absenceMs;
  expect(judge("z", { a: "settled", b: "silent" }, hearsayMs, 0)).toBe(hearsayMs);
  expect(judge("z", { a: "exited", b: "silent" }, hearsayMs - 1, 0)).toBe(0);
  expect(judge("z", { a: "exited", b: "silent" }, hearsayMs, 0)).toBeUndefined();
  expect(judge("z", { a: "settled", b: "unaware" }, 1, 0)).toBeUndefined();
});
