/** Plays one scenario in a sandbox: starts its region, causes its faults, and checks that no effect of them is left. */
import { must } from "@patina/base";
import { expectThat, Fleet, NO_CHECKPOINTS, openRegion, playInSandbox, untilEqual, untilJoined } from "@patina/testkit";
import { divergencesAt } from "../runner/divergence.ts";
import { Report } from "../runner/report.ts";
import { REAL_SCENARIOS } from "./list.ts";
import type { Stage } from "./scenario.ts";
import { Writer } from "./writer.ts";

const WHOLE_WITHIN_MS = 60_000;

/** `count` replaces the scenario's own number of members, unless it is empty. */
const [name, length, count] = process.argv.slice(2);
const scenario = must(
  REAL_SCENARIOS.find((each) => each.name === name),
  "a scenario of the list",
);

await playInSandbox(`${name}: ${scenario.title}`, async (under) => {
  const { say } = new Report();
  const size: Stage["size"] = ({ full, short }) => (length === "short" ? short : full);
  const region = openRegion(Number(count) || size(scenario.members), scenario.takesCheckpoints ? {} : NO_CHECKPOINTS);
  const fleet = await Fleet.start({ ...region, network: "real", under });
  const [members, writer] = [fleet.workers, new Writer()];
  say(`${members.length} members know each other`);
  await scenario.play({ fleet, members, writer, size, say });
  await untilJoined(members, WHOLE_WITHIN_MS);
  await untilEqual(members, WHOLE_WITHIN_MS);
  const divergences = await divergencesAt(members);
  expectThat(divergences.length === 0, divergences.join(", "));
  const missing = await writer.missingAt(fleet.host("iad-1")); // The other members have the same rows.
  expectThat(missing.length === 0, `acknowledged and gone: ${missing.length}, e.g. ${missing.slice(0, 3).join(", ")}`);
  say(
    `ok: members alive, digests and holdings equal, ${writer.acknowledged.size} acknowledged rows there, no divergence`,
  );
});
