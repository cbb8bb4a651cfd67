/** A real agent returns after the region has forgotten the deletion of a hundredth of its rows, beside one that starts empty. */
import { expectThat, Fleet, type Host, outputOf, until } from "@patina/testkit";
import { writeOwned } from "../load/owned-rows.ts";
import { type Figure, figure } from "../report.ts";
import type { Suite } from "./suite.ts";

const WITHIN_MS = 600_000;
/** Enough to find the deletions stable, and to drop their tombstones. */
const STABLE_ROUNDS = 15;

export const mergeSuite: Suite = async ({ isQuick }) => {
  const rows = isQuick ? 100_000 : 1_000_000;
  const fleet = await Fleet.start({
    hosts: { iad: 2 },
    machines: 0,
    settings: () => ({ "checkpoint.schedule": "off" }),
  });
  const [member, away] = fleet.workers as [Host, Host];
  const catchUp = async (name: string): Promise<Figure[]> => {
    const sent = await member.metric("patina_sent_bytes_total");
    away.launch();
    const ms = await until("it is ready", async () => (await away.readiness()).ready, WITHIN_MS);
    await fleet.untilEqual("iad");
    const bytes = (await member.metric("patina_sent_bytes_total")) - sent;
    return [
      figure({ name: `${name}: start until ready`, unit: "s", values: [ms / 1000] }),
      figure({ name: `${name}: received`, unit: "MiB", values: [bytes / 2 ** 20] }),
    ];
  };
  try {
    await writeOwned([member], "PUT", rows);
    await fleet.untilEqual("iad", WITHIN_MS);
    await away.stop();
    await outputOf(fleet.patina("workers", "remove", "--keep-rows", away.name, "--region", "iad"));
    await writeOwned([member], "DELETE", rows / 100);
    await fleet.skip({ hours: 3 });
    const enough = (await member.metric("patina_stable_rounds")) + STABLE_ROUNDS;
    await until(
      "the deletions are forgotten",
      async () => (await member.metric("patina_stable_rounds")) >= enough,
      WITHIN_MS,
    );
    const merged = await catchUp(`outdated copy of ${rows} rows`);
    expectThat(
      away.logged().some(({ removed }) => removed === rows / 100),
      "the merge has removed the deleted rows",
    );
    await away.loseDisk();
    return [...merged, ...(await catchUp("empty disk"))];
  } finally {
    await fleet.stop();
  }
};
