/** Callers take turns in a lane. */
import { expect, test } from "vitest";
import { Lane } from "./lane.ts";

test.each([1, 2])(
  "with %i places, a caller gets the next one however many runs another has waiting",
  async (places) => {
    const lane = new Lane(places);
    const order: string[] = [];
    const runs = [..."aaaaaab"].map(async (share) => {
      await lane.enter(share);
      order.push(share);
      lane.leave(share);
    });
    await Promise.all(runs);
    expect([order.indexOf("b"), order.length, lane.hasWaiters]).toEqual([places, 7, false]);
  },
);
