/** Without routers, nobody can tell half of a region that the other half has failed, and is not merely cut off. */
import { Fleet, type Host, outputOf, THREE_HOSTS } from "@patina/testkit";
import { expect, test } from "vitest";
import { outOf, SOON } from "../testing/workers.ts";

const HOUR_MS = 3_600_000;
/** Longer than the region's limit and the extra day together. */
const LONG_ABSENCES = `SELECT count(*) FROM _patina_rows__patina_orders
  WHERE active AND kind LIKE 'absence/%' AND detail ->> 'awayMs' > ${25 * HOUR_MS}`;

test("two standalone hosts do not remove each other during a long partition, or call their lists complete", async () =>
  Fleet.with({ ...THREE_HOSTS, hosts: { iad: 2 }, machines: 4, daysAgo: 30 }, async (fleet) => {
    const [first, second] = [fleet.host("iad-1"), fleet.host("iad-2")];
    await outputOf(fleet.patina("workers", "auto-remove", "--region", "iad", "10m"));
    await fleet.untilEqual("iad");
    await fleet.cutOff([second]);

    const hasRecorded = async ({ client }: Host): Promise<boolean> =>
      (await client.query(LONG_ABSENCES)).rows[0]?.[0] === 1;
    const haveRecorded = async (): Promise<boolean> => (await hasRecorded(first)) && hasRecorded(second);
    await expect
      .poll(async () => (await haveRecorded()) || fleet.skip({ hours: 13 }), { ...SOON, interval: 4000 })
      .toBe(true);

    expect([await outOf("iad-2", first), await outOf("iad-1", second)]).toEqual(["down", "down"]);
    for (const { client } of [first, second])
      expect(await client.request("/v1/apps/web/endpoints")).toMatchObject({
        result: "found",
        complete: false,
      });
  }));
