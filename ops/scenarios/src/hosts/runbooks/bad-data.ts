/** A program writes wrong rows, and the region is rolled back while one of its machines is off. */
import { must } from "@patina/base";
import { expectThat, until } from "@patina/testkit";
import type { Agent } from "../agent.js";
import { machinesOf, nodeOf, startMachine, waitUntilCovered, waitUntilEqual, waitUntilResolved } from "../data.js";
import type { Followed } from "../followed.js";

const BAD_ROWS = 50;
const CPUS = { good: 7, bad: 666 };

export const badData: Followed = {
  name: "bad-data",
  title: "a running region is rolled back, and good rows are written again",
  async follow({ deployment, page, say }) {
    const members = deployment.agents("iad");
    const [good, bad, absent] = [0, 1, 2].map((at) => deployment.agent("iad", at)) as [Agent, Agent, Agent];
    await startMachine(good, "b-1", "bank", CPUS.good);
    await waitUntilEqual(members);
    const checkpoint = await waitUntilCovered(deployment, "iad");
    for (let n = 0; n < BAD_ROWS; n++) await startMachine(bad, `bad-${n}`, "bank", CPUS.bad);
    await startMachine(bad, "b-1", "bank", CPUS.bad);
    await startMachine(good, "b-2", "bank", CPUS.good);
    await waitUntilEqual(members);
    await absent.service.kill();
    say("bad rows are everywhere, and one machine is off");

    const iad = { REGION: "iad", CHECKPOINT: checkpoint };
    expectThat((await page.next("checkpoint list", iad)).includes(checkpoint), "the checkpoint is listed");
    const some = { ...iad, WHERE: "id LIKE 'bad-1_'" };
    expectThat((await page.next("region undo", some)).includes("10 rows to write"), "the difference is shown");
    expectThat((await page.next("region undo", some)).includes("10 rows written"), "the selected rows are undone");
    expectThat(/machines +52/.test(await page.next("region rollback", iad)), "the plan counts the rows that change");
    const told = await page.next("region rollback", iad);
    expectThat(
      told.match(/begun anew/g)?.length === 2 && told.includes("unreachable"),
      `two members begin anew: ${told}`,
    );
    const kept = `b-1:${CPUS.good}`;
    expectThat((await machinesOf(good, "bank")) === kept, "only the rows of the checkpoint are left");
    await deployment.start("iad");
    await waitUntilEqual(members);
    expectThat((await machinesOf(absent, "bank")) === kept, "the absent member has begun anew, too");
    say("the region is rolled back");

    const generation = must(/iad is generation (\d+)/.exec(told)?.[1], "the generation");
    const salvaged = { ...iad, GENERATION: generation };
    const writer = await nodeOf(bad);
    expectThat((await page.next("salvage list", salvaged)).includes(writer), "the bad writer is listed");
    await page.next("salvage replay", { ...salvaged, WRITER: writer });
    await page.next("salvage dismiss", salvaged);
    await until(
      "the good row is back everywhere",
      async () => {
        const each = await Promise.all(members.map(async (member) => machinesOf(member, "bank")));
        return each.every((machines) => machines === `${kept} b-2:${CPUS.good}`);
      },
      10_000,
    );
    await page.next("verify");
    await waitUntilResolved(deployment, "bank", "fra");
  },
};
