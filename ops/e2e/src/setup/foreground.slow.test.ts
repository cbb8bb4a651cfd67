/** Without systemd, `patina join` is all that keeps an agent running. */
import { join } from "node:path";
import { skipEvenInCi } from "@patina/base/testing";
import { hasSystemd } from "@patina/provisioning";
import { outputOf, PATINA, startProgram, succeeds, until } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { generationAt } from "../testing/restores.ts";
import { checkpointOf } from "../testing/undoing.ts";

const options = skipEvenInCi(hasSystemd() ? "join would install units here" : undefined);

test("it starts the agent again for a rollback, and stops it on a signal", options, async () => {
  const fleet = await startQuietFleet({ global: 1, iad: 1 }, {}, { spawnSetup: true });
  onTestFinished(async () => fleet.stop());
  const [host, file] = [fleet.host("iad-1"), join(fleet.dir, "again.machine")];
  const checkpoint = await checkpointOf(fleet);
  await host.stop();
  host.configure({}); // A changed configuration stays, with the ports of this fleet.
  await outputOf(fleet.patina("fleet", "add", host.name, "--region", "iad", "--address", host.address, "--out", file));
  const args = [PATINA, "join", file, "--etc", host.etc, "--data", host.disk];
  const command = startProgram(process.execPath, args, host.env);
  onTestFinished(async () => command.stop());
  await until("the agent answers", async () => succeeds(generationAt(host)), 60_000);
  await outputOf(fleet.patina("region", "rollback", "--region", "iad", "--to", checkpoint));
  expect(await generationAt(host)).toBe(2);
  await command.stop("SIGTERM");
  expect(await command.ended).toMatchObject({ status: 0 });
  expect(await succeeds(generationAt(host))).toBe(false);
});
