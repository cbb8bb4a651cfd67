/**
 * A statement does what it does in SQLite, or is refused for a reason that the manual lists. Generated transactions,
 * queries and live queries run on both: most through the libraries, and fewer through an agent's API.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { newSeeds, sized } from "@patina/base/testing";
import { onTestFinished, test } from "vitest";
import { expectLikeSqlite } from "../testing/like-sqlite/rounds.ts";
import { SCHEMA } from "../testing/like-sqlite/schema.ts";
import { Libraries, listenerOf } from "../testing/like-sqlite/subjects.ts";
import { WholeAgent } from "../testing/whole-agent.ts";

const PATIENT = { timeout: 1_800_000 };

test("the libraries behave like SQLite", PATIENT, async () => {
  const dir = mkdtempSync(join(tmpdir(), "patina-like-sqlite-"));
  const libraries = new Libraries(join(dir, "patina.db"), SCHEMA);
  onTestFinished(async () => {
    await libraries.close();
    rmSync(dir, { recursive: true });
  });
  await expectLikeSqlite("libraries", libraries, sized(30, 1000), newSeeds(1)[0]);
});

test("an agent's API behaves like SQLite", PATIENT, async () => {
  const agent = await WholeAgent.start(SCHEMA);
  onTestFinished(async () => agent.stop());
  await expectLikeSqlite("API", listenerOf(agent, "api", agent.daemon.apiUrl), sized(18, 150), newSeeds(1)[0]);
});
