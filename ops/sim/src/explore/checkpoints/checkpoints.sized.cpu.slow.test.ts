/** Short histories with checkpoints. `npm run explore` tries the scopes at their full length. */
import { sized } from "@patina/base/testing";
import { expect, test } from "vitest";
import { exploreCheckpoints } from "./explore-checkpoints.js";
import { CHECKPOINT_SCOPES } from "./model.js";

test.each([
  "write 0 · checkpoint 0 · checkpoint 1",
  "write 0 · delete 1 · checkpoint 0 · checkpoint 1 · restore",
  "delete 0 · delete 1 · forget 0 · forget 1 · write 1 · checkpoint 0 · checkpoint 1 · restore",
  "empty 1 · write 1 · checkpoint 1 · restore",
  "restore · empty 0 · checkpoint 0 · restore",
  "token 0 · revoke 1 · checkpoint 0 · checkpoint 1 · rollback",
  "revoke 1 · rollback · restore",
])("%s", async (history) => {
  const only = history.split(" · ");
  expect(await exploreCheckpoints(CHECKPOINT_SCOPES.branches, { only })).toMatchObject({
    states: only.length,
    problems: [],
  });
});

test("all first steps of a scope", async () => {
  expect((await exploreCheckpoints({ ...CHECKPOINT_SCOPES.emptystart, stepsMax: sized(1, 2) })).problems).toEqual([]);
});
