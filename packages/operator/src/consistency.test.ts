/** The time limit of commands that wait for a fleet, such as `patina schema apply --wait`. */
import { monotonicMs } from "@patina/system";
import { expect, test, vi } from "vitest";
import { waitUntil } from "./consistency.ts";

const LIMIT_MS = 750;

test.each([false, true])(
  "a check that outlasts the limit is followed by only one more, which gives %s",
  async (last) => {
    let checks = 0;
    const slowAtFirst = async (): Promise<boolean> => {
      if (++checks > 1) return last;
      const beganMs = monotonicMs();
      await vi.waitUntil(() => monotonicMs() - beganMs > LIMIT_MS, 20_000);
      return false;
    };
    expect(await waitUntil(slowAtFirst, LIMIT_MS)).toBe(last);
    expect(checks).toBe(2);
  },
);
