/** The pause after a region was replaced. */
import { expect, test } from "vitest";
import { AppError } from "@patina/base";
import { ASK_AGAIN_MS, ReplacementBackoff } from "./replacement-backoff.ts";

const refusal = new AppError("region-replaced", "generation 2 publishes, this is 1");

test("the replacement is reported once, and nothing is sent until the next attempt is due", () => {
  const replaced = new ReplacementBackoff();
  expect(replaced.isPaused(0)).toBe(false);
  expect(replaced.onFailed(refusal, 0)).toBe("replaced");
  expect(replaced.onFailed(refusal, 1)).toBe("known"); // This request was sent together with the first.
  expect(replaced.isPaused(ASK_AGAIN_MS - 1)).toBe(true);
  expect(replaced.isPaused(ASK_AGAIN_MS)).toBe(false);
  expect(replaced.onFailed(refusal, ASK_AGAIN_MS)).toBe("replaced");
});

test("other errors cause no pause", () => {
  const replaced = new ReplacementBackoff();
  for (const thrown of [new AppError("agent-unreachable", "it does not answer"), new Error("boom"), undefined]) {
    expect(replaced.onFailed(thrown, 0)).toBe("other");
  }
  expect(replaced.isPaused(0)).toBe(false);
});
