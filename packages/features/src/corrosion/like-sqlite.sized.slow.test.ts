/** Generated transactions, queries and subscriptions give the same results on Corrosion's port as in plain SQLite. */
import { newSeeds, sized } from "@patina/base/testing";
import { COMPARED_SCHEMA, expectLikeSqlite, listenerOf } from "@patina/daemon/testing";
import { onTestFinished, test } from "vitest";
import { startAgent, urlOf } from "./testing/corrosion-agent.ts";

test("Corrosion's port behaves like SQLite", { timeout: 1_800_000 }, async () => {
  const agent = await startAgent(COMPARED_SCHEMA);
  onTestFinished(async () => agent.stop());
  await expectLikeSqlite(
    "Corrosion's port",
    listenerOf(agent, "corrosion", urlOf(agent)),
    sized(18, 150),
    newSeeds(1)[0],
  );
});
