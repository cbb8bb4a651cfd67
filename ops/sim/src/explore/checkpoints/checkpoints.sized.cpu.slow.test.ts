/** Short histories with checkpoints. `whole-scopes.cpu.proof.test.ts` searches the scopes to their full depth. */
import { sized } from "@patina/base/testing";
import { expect, test } from "vitest";
import { exploreCheckpoints } from "./explore-checkpoints.ts";
import { CHECKPOINT_SCOPES, historiesOf } from "./model.ts";

test.each([
  "write 0 · checkpoint 0 · checkpoint 1",
  "write 0 · delete 1 · checkpoint 0 · checkpoint 1 · restore",
  "delete 0 · delete 1 · forget 0 · forget 1 · write 1 · checkpoint 0 · checkpoint 1 · restore",
  "empty 1 · write 1 · checkpoint 1 · restore",
  "restore · empty 0 · checkpoint 0 · restore",
  "token 0 · revoke 1 · checkpoint 0 · checkpoint 1 · rollback",
  "revoke 1 · rollback · restore",
])("%s", async (history) => {
  expect(await exploreCheckpoints([history.split(" · ")])).toMatchObject({ passed: 1, problems: [] });
});

test("all first steps of a scope", async () => {
  const histories = historiesOf({ ...CHECKPOINT_SCOPES.emptystart, stepsMax: sized(1, 2) });
  expect(await exploreCheckpoints(histories)).toMatchObject({ passed: sized(9, 62), problems: [] });
});
