/** Real agents of release 0.7.0 are damaged by equal keys and then upgraded, or run beside today's without damage. */
import { asAppError, messageOf } from "@patina/base";
import { API } from "@patina/contract";
import { buildRelease, type Fleet, needsRelease, outputOf } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { SCHEDULED, startQuietFleet } from "../testing/fleets.ts";
import { DAMAGEABLE_RELEASE } from "../testing/key-histories.ts";
import { addKeyTables, keyRows } from "../testing/key-tables.ts";
import { checkpointAt, untilCheckpointed } from "../testing/restores.ts";

const OPTIONS = { ...needsRelease(DAMAGEABLE_RELEASE), timeout: 900_000 };
/** Agents compare their digests only now and then. */
const EQUAL_WITHIN_MS = 240_000;

async function startReleased(hosts: number, settings = SCHEDULED): Promise<Fleet> {
  const release = buildRelease(DAMAGEABLE_RELEASE);
  const fleet = await startQuietFleet({ iad: hosts }, settings, { release, madeBy: release });
  onTestFinished(async () => fleet.stop());
  await addKeyTables(fleet);
  return fleet;
}

async function expectIntact(fleet: Fleet): Promise<void> {
  await fleet.untilEqual("iad", EQUAL_WITHIN_MS);
  await outputOf(fleet.patina("verify", "--region", "iad", "--scrub", "--within", "90"));
}

async function expectRestorable(fleet: Fleet): Promise<void> {
  const host = fleet.host("iad-1");
  await host.client.transact(["REPLACE INTO numbers VALUES ('last', 'z')"]);
  const contents = async (): Promise<string[][]> => Promise.all([keyRows(host, "numbers"), keyRows(host, "names")]);
  const before = await contents();
  await untilCheckpointed(host);
  await fleet.loseDisks("iad");
  await fleet.startAgents("iad");
  expect(await contents()).toEqual(before);
  await expectIntact(fleet);
}

test(
  "a damaged region is upgraded, saves its doubtful rows, and its checkpoints resume and restore",
  OPTIONS,
  async () => {
    const fleet = await startReleased(2);
    const first = fleet.host("iad-1");
    await untilCheckpointed(first);
    for (const sql of [
      "INSERT INTO numbers VALUES (1, 'a'), (0, 'a'), (2, 'a')",
      "REPLACE INTO numbers VALUES (1.0, 'b'), (-0.0, 'b'), (2.0, 'b')",
      "DELETE FROM numbers WHERE k = 2",
      "INSERT INTO names VALUES ('web', 'lower')",
      "INSERT INTO names VALUES ('WEB', 'first')",
      "UPDATE names SET v = 'upper' WHERE v = 'first'",
    ])
      await first.client.transact([sql]);
    // `patina fleet upgrade` recognises the damage by these two errors.
    const refusal = await first.client
      .call(API.createCheckpoint, {})
      .then(String, (thrown: unknown) => `${asAppError(thrown).code} ${messageOf(thrown)}`);
    expect(refusal).toMatch(/^divergence|^store-failed .*add up to its digest/);

    fleet.upgradeCommand();
    for (const host of fleet.hosts("iad")) await host.upgrade();
    await expectIntact(fleet);
    expect(await keyRows(first, "numbers")).toEqual(["0 b", "1 b"]);
    expect(await keyRows(first, "names")).toEqual([expect.stringMatching(/^'WEB'/), "'web' lower"]);
    expect(await outputOf(fleet.patina("salvage", "list", "--region", "iad"))).toContain("names");
    await outputOf(fleet.patina("salvage", "replay", "--region", "iad", "--yes"));
    await expect.poll(async () => keyRows(first, "names"), { timeout: 20_000 }).toEqual(["'WEB' upper", "'web' lower"]);
    await expectRestorable(fleet);
  },
);

test("a lone agent's damaged deltas are restored, and a base follows its own repair", OPTIONS, async () => {
  const fleet = await startReleased(1);
  const host = fleet.host("iad-1");
  const damage = async (key: number): Promise<void> => {
    await checkpointAt(host);
    await host.client.transact([`INSERT INTO numbers VALUES (${key}, 'a')`]);
    await host.client.transact([`REPLACE INTO numbers VALUES (${key}.0, 'b')`]);
    await untilCheckpointed(host);
  };
  await damage(1);
  await host.loseDisk();
  await host.upgrade();
  expect(await keyRows(host, "numbers")).toEqual(["1 b"]);

  await host.downgrade(buildRelease(DAMAGEABLE_RELEASE));
  await damage(2);
  fleet.upgradeCommand();
  await host.upgrade();
  expect(await keyRows(host, "numbers")).toEqual(["1 b", "2.0 b"]);
  await expectRestorable(fleet);
});

test("the same JSON writes at both releases, and after a downgrade, damage nothing", OPTIONS, async () => {
  const fleet = await startReleased(2, {});
  const [upgraded, released] = [fleet.host("iad-1"), fleet.host("iad-2")];
  const keys = ["1", "1.0", "1e0", "0", "-0", "-0.0", "0.0", "1e18", "9007199254740992", "-9223372036854775808"];
  const writeAll = async (): Promise<void> => {
    for (const key of keys) {
      const requests = [upgraded, released].flatMap((host) => [
        [
          host,
          "POST",
          "/v1/transactions",
          `[["REPLACE INTO numbers VALUES (?, ?)", [${key}, "${host.name}"]]]`,
        ] as const,
        [host, "PUT", "/v1/tables/numbers/rows", `[{"k": ${key}, "v": "object"}]`] as const,
      ]);
      const headers = { "content-type": "application/json" };
      const responses = await Promise.all(
        requests.map(async ([host, method, path, body]) => host.fetch(path, { method, body, headers })),
      );
      expect(
        responses.map(({ status }) => status),
        key,
      ).toEqual([200, 200, 200, 200]);
    }
    await expectIntact(fleet);
  };
  await upgraded.upgrade();
  await writeAll();
  await upgraded.downgrade(buildRelease(DAMAGEABLE_RELEASE));
  await writeAll();
  await checkpointAt(upgraded);
});
