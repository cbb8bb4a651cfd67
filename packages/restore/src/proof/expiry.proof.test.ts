/** A bucket's expiry rule takes nothing that a running region needs. */
import { authoritiesOf, hasRevocationNotice, readLatestGenerationRecord } from "@patina/checkpoint";
import { expect, onTestFinished, test } from "vitest";
import { CLUSTER, DAY, REVOKED, rowsIn } from "@patina/backup/testing";
import { RestorableRegion } from "../testing/restorable-region.ts";

const DAYS = 60;

test.each([
  { days: 30, mode: "plain" },
  { days: 7, mode: "plain" },
  { days: 30, mode: "encrypted" },
  { days: 7, mode: "encrypted" },
] as const)(
  "$mode objects expire after $days days, and the region can be restored on each of sixty",
  async ({ days, mode }) => {
    const region = new RestorableRegion(mode);
    onTestFinished(async () => region.close());
    await region.giveHistory();
    const first = await region.start();
    first.write("day 00");
    await first.take("base");
    await region.restore("latest");
    const member = await region.start();
    await member.tick(0);
    const rows = ["day 00"];
    for (let day = 1; day <= DAYS; day++) {
      // The worst moment: the rule has just run, and the member has not looked yet.
      region.nowMs += DAY;
      await region.expire(days);
      const objects = await region.open();
      expect({
        day,
        rows: await region.newHost(),
        generation: (await readLatestGenerationRecord(objects, CLUSTER))?.generation,
        ended: [...(await authoritiesOf(objects, CLUSTER)).ended.keys()],
        isRevoked: await hasRevocationNotice(objects, CLUSTER, REVOKED),
      }).toEqual({ day, rows, generation: 2, ended: ["first"], isRevoked: true });
      // On every other day nothing is written.
      if (day % 2 === 0) rows.push(`day ${String(day).padStart(2, "0")}`);
      if (day % 2 === 0) member.write(rows.at(-1) ?? "");
      await member.tick(0);
      expect([member.upkeep.fault, member.repairs]).toEqual([undefined, []]);
    }
    // Agents of earlier releases read only the records themselves.
    const at = `v1/${CLUSTER}/`;
    const records = await Promise.all(["epochs/", "owners/", "revoked/"].map(async (it) => region.keysAt(at + it)));
    expect(records.map((keys) => keys.length)).toEqual([1, 3, 1]);
    expect(await region.restore("latest")).toMatchObject({ generation: 3, damaged: [] });
    await region.start();
    expect(rowsIn(`${region.dir}/member`)).toEqual(rows);
  },
);
