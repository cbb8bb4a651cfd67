/** What a full lane accepts, and when again. */
import { expect, test } from "vitest";
import { testAgentConfig as config } from "../config.ts";
import { Lanes } from "./lanes.ts";

const frame = (bytes: number): Uint8Array => new Uint8Array(bytes);

test("drops the rest of an answer whose beginning did not fit", () => {
  const lanes = new Lanes(config);
  const most = config.laneBytesMax.repair;
  expect(lanes.add("repair", frame(most - 2))).toBe(true);
  expect([lanes.add("repair", frame(3)), lanes.add("repair", frame(1), true)]).toEqual([false, false]);
  let left = 0;
  for (let taken = lanes.takeSendable(); taken.length > 0; taken = lanes.takeSendable()) {
    left += taken.reduce((sum, { length }) => sum + length, 0);
    lanes.onFlushed(left);
  }
  expect([left, lanes.add("repair", frame(3)), lanes.add("repair", frame(1))]).toEqual([most - 2, true, true]);
});

test.each(["repair", "control"] as const)(
  "the lane %s takes a message that is larger than itself, but no second one",
  (lane) => {
    const lanes = new Lanes(config);
    const send = (): boolean[] => [0, 1, 2].map((n) => lanes.add(lane, frame(config.laneBytesMax[lane]), n > 0));
    expect([send(), send()]).toEqual([
      [true, true, true],
      [false, false, false],
    ]);
  },
);
