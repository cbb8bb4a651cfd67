/** Members that get no work for others, because they lag, or die and return again and again. */
import { type Now, Rng } from "@patina/base";
import { expect, test } from "vitest";
import { defaultMembershipConfig as config } from "./config.ts";
import { FlapDetector } from "./flap-detection.ts";
import { Outbox } from "./outbox.ts";
import { Roster } from "./roster.ts";

const at = (monotonicMs: number): Now => ({ monotonicMs, wallMs: 0 });

function setUp() {
  const self = {
    nodeId: "0".repeat(32),
    boot: 1,
    incarnation: 0,
    state: "alive",
    address: "a:1",
    meta: { api: "" },
  } as const;
  const outbox = new Outbox(config, { name: "iad", generation: 1 }, new Roster(config, self), new Rng(1));
  const flapDetector = new FlapDetector(config, outbox);
  const told = (): unknown[] => outbox.drain().map((effect) => (effect.kind === "fitness" ? effect.isFit : effect));
  return { flapDetector, told };
}

test("a lagging member is unfit until it catches up, and each change is reported once", () => {
  const { flapDetector, told } = setUp();
  for (const lagMs of [0, 1999, 2001, 9000, 300]) flapDetector.noteLag("p", lagMs, at(0));
  expect(told()).toEqual([false, true]);
});

test("a member that returned four times in ten minutes is unfit until the first return is ten minutes old", () => {
  const { flapDetector, told } = setUp();
  for (const minute of [0, 2, 4]) flapDetector.noteReturn("p", at(minute * 60_000));
  expect(told()).toEqual([]);
  flapDetector.noteReturn("p", at(6 * 60_000));
  expect(told()).toEqual([false]);
  flapDetector.review(at(9.9 * 60_000));
  expect(told()).toEqual([]);
  flapDetector.review(at(10 * 60_000));
  expect(told()).toEqual([true]);
});

test("a member that flaps forever takes little memory, and is forgotten with its record", () => {
  const { flapDetector, told } = setUp();
  for (let i = 0; i < 10_000; i++) flapDetector.noteReturn("p", at(i));
  expect(told()).toEqual([false]);
  flapDetector.forget("p");
  flapDetector.noteReturn("p", at(10_000));
  expect(told()).toEqual([]);
});
