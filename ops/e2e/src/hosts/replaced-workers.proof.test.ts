/** A region whose hosts are all replaced, again and again, as by an autoscaler. */
import { must } from "@patina/base";
import { Fleet, type Host, outputOf, until } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import {
  expectRows,
  idsOf,
  put,
  remove,
  skipUntilEvicted,
  untilForgotten,
  untilOthersDeparted,
  WITHIN_MS,
} from "../testing/replicas.ts";

const [REPLACED, A_DAY] = [50, 17];

test("a region of five replaces 50 hosts, loses no row, forgets deletions, and notices the next death", async () => {
  const fleet = await Fleet.start({ hosts: { iad: 5 }, machines: 0, settings: () => ({ "query.readers": 1 }) });
  onTestFinished(async () => fleet.stop());
  const nth = (n: number): Host => must(fleet.hosts("iad")[n], "a host");
  const rows = new Set<string>();
  async function churn(host: Host, prefix: string): Promise<void> {
    const ids = idsOf(prefix, 40);
    await put(host, ids);
    await remove(host, ids.slice(10));
    for (const id of ids.slice(0, 10)) rows.add(id);
  }
  for (let n = 1; n <= REPLACED; n++) {
    await churn(nth(0), `last-${n}`);
    await fleet.untilEqual("iad", WITHIN_MS);
    // A fast computer would otherwise kill hosts sooner than their deaths are recorded, until the rest lack a majority.
    await untilOthersDeparted(fleet.hosts("iad"), 2);
    await Promise.all([churn(nth(2), `during-${n}`), fleet.replace(nth(0), n % 3 === 0 ? "stop" : "kill")]);
    if (n % A_DAY !== 0 && n !== REPLACED) continue;
    await untilOthersDeparted(fleet.hosts("iad"));
    await skipUntilEvicted(fleet, 50, fleet.hosts("iad"));
    await untilForgotten(fleet.hosts("iad"));
    await expectRows(fleet, rows);
  }
  await nth(4).kill();
  const workers = async () => (await nth(0).client.request<{ workers: { state: string }[] }>("/v1/workers")).workers;
  await until(
    "the death is noticed",
    async () => (await workers()).filter(({ state }) => state === "up").length === 4,
    30_000,
  );
  expect(await outputOf(fleet.patina("checkpoint", "verify", "latest", "--region", "iad"))).toContain("whole");
}, 900_000);
