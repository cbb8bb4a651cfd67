/**
 * Each kind of object, in a plain and an encrypted store, gets each harm. A region that loses its disks at once has every row, or waits and
 * says why. One that runs on notices the harm, and can be restored again.
 */
import { must } from "@patina/base";
import {
  authoritiesOf,
  hasRevocationNotice,
  readLatestGenerationRecord,
  type Manifest,
  manifestKey,
  prune,
  readManifest,
  readProofs,
  checkOwnership,
} from "@patina/checkpoint";
import { describe, expect, onTestFinished, test } from "vitest";
import { CLUSTER, DAY, type Harm, MINUTE, REVOKED } from "@patina/backup/testing";
import { RestorableRegion } from "../testing/restorable-region.ts";

const ROWS = ["a", "b", "c", "d"];
const HARMS: readonly Harm[] = ["flip a bit", "cut it short", "delete it"];
const AT = `v1/${CLUSTER}/`;

interface Scene {
  readonly region: RestorableRegion;
  readonly opening: Manifest;
  readonly base: Manifest;
  readonly delta: Manifest;
  readonly newest: Manifest;
}

/** A region that has lost its disks after an operator's restore, before it took a checkpoint. */
async function restored(mode: "plain" | "encrypted"): Promise<Pick<Scene, "region" | "opening">> {
  const region = new RestorableRegion(mode);
  onTestFinished(async () => region.close());
  await region.giveHistory();
  const member = await region.start();
  member.write("a", 40_000);
  const { id } = await member.take("base");
  member.write("rolled back");
  await member.take("base");
  await region.restore(id);
  return { region, opening: await readManifest(await region.open(), CLUSTER, "latest") };
}

/** The second generation has a verified base, two deltas, and every kind of record. */
async function running(mode: "plain" | "encrypted"): Promise<Scene> {
  const { region, opening } = await restored(mode);
  const member = await region.start();
  member.write("b");
  const base = await member.take("base");
  await member.maintain(MINUTE);
  member.write("c");
  const delta = await member.take("d0");
  member.write("d");
  const newest = await member.take("d0");
  const list = { fmt: 1, cluster: CLUSTER, manifests: [], objects: [`${AT}img/00/${"0".repeat(64)}`] };
  await (await region.open()).putIfAbsent(`${AT}trash/1-test.json`, Buffer.from(JSON.stringify(list)));
  return { region, opening, base, delta, newest };
}

const lastAt = async ({ region }: Pick<Scene, "region">, prefix: string): Promise<string> =>
  must((await region.keysAt(prefix)).at(-1), prefix);

const NEEDED: Record<string, (scene: Scene) => Promise<string> | string> = {
  "manifest of the base": ({ base }) => manifestKey(CLUSTER, base.id),
  "manifest of a delta": ({ delta }) => manifestKey(CLUSTER, delta.id),
  "manifest of the newest delta": ({ newest }) => manifestKey(CLUSTER, newest.id),
  "chunk of the base": async ({ region, base }) => region.chunkOf(base),
  "chunk of a delta": async ({ region, delta }) => region.chunkOf(delta),
};

const COPIED: Record<string, string> = {
  "generation record": `${AT}epochs/`,
  "owner record": `${AT}owners/`,
  notice: `${AT}revoked/`,
};

const DISPENSABLE: Record<string, (scene: Scene) => Promise<string> | string> = {
  "manifest of the opening": ({ opening }) => manifestKey(CLUSTER, opening.id),
  "chunk of the opening": async ({ region, opening }) => region.chunkOf(opening),
  claim: async (scene) => lastAt(scene, `${AT}claims/`),
  "trash list": async (scene) => lastAt(scene, `${AT}trash/`),
  pin: async (scene) => lastAt(scene, `${AT}pins/`),
};

async function expectRecords({ region, opening }: Pick<Scene, "region" | "opening">): Promise<void> {
  const objects = await region.open();
  expect(await readLatestGenerationRecord(objects, CLUSTER)).toMatchObject({ generation: 2, manifestId: opening.id });
  const { known, ended } = await authoritiesOf(objects, CLUSTER);
  expect([[...known], [...ended.keys()]]).toEqual([["first", "second"], ["first"]]);
  expect(await checkOwnership(objects, CLUSTER, { authorities: ["stranger"], nodes: [] })).toBe("foreign");
  expect(await hasRevocationNotice(objects, CLUSTER, REVOKED)).toBe(true);
}

async function expectSound(scene: Scene): Promise<void> {
  const { region } = scene;
  expect([region.member.upkeep.fault, await region.newHost()]).toEqual([undefined, ROWS]);
  await expectRecords(scene);
  const run = { cluster: CLUSTER, policy: "standard", noted: [], by: "test", isDryRun: true, force: false } as const;
  expect((await prune({ ...run, objects: await region.open() })).objections).toEqual([]);
}

const CASES = (["plain", "encrypted"] as const).flatMap((mode) => HARMS.map((harm) => ({ mode, harm })));

describe.each(CASES)("$mode, $harm", ({ mode, harm }) => {
  test.each(Object.entries(NEEDED))("%s: a new host waits, and a member takes a base", async (kind, keyIn) => {
    const scene = await running(mode);
    const { region } = scene;
    const key = await keyIn(scene);
    await region.harm(key, harm);
    const isTraceless = kind === "manifest of the newest delta" && harm === "delete it";
    expect(await region.newHost()).toEqual(
      isTraceless
        ? ["a", "b", "c"]
        : expect.objectContaining({
            code: "checkpoint-damaged",
            message: expect.stringContaining(key) as string,
            hint: expect.stringContaining("patina region restore --region iad --from latest") as string,
          }),
    );
    // Only the daily test restore reads large objects.
    await region.member.maintain(kind === "chunk of the base" && harm === "flip a bit" ? DAY : 5 * MINUTE);
    expect(region.member.repairs).toEqual([expect.stringContaining("cannot be restored")]);
    await expectSound(scene);
  });

  test.each(Object.entries(COPIED))("%s: its copy serves", async (kind, prefix) => {
    const scene = await running(mode);
    const { region } = scene;
    const key = await lastAt(scene, prefix);
    await region.harm(key, harm);
    await expectSound(scene);
    await region.member.maintain(5 * MINUTE);
    // A notice says all by its name, so its bytes are not read.
    expect(region.member.records).toEqual(kind === "notice" && harm !== "delete it" ? [] : [key]);
    expect(await region.keysAt(prefix)).toContain(key);
    await expectSound(scene);
  });

  test("spare: a member writes another", async () => {
    const scene = await running(mode);
    const { region } = scene;
    await region.harm(must((await region.keysAt(`${AT}spare/`))[0], "a spare"), harm);
    await region.member.maintain(5 * MINUTE);
    for (const prefix of Object.values(COPIED)) await region.harm(await lastAt(scene, prefix), "delete it");
    await expectSound(scene);
  });

  test("proof: a member verifies the base again", async () => {
    const scene = await running(mode);
    const { region, base } = scene;
    await region.harm(await lastAt(scene, `${AT}v/`), harm);
    await expectSound(scene);
    await region.member.maintain(5 * MINUTE);
    expect((await readProofs(await region.open(), CLUSTER)).get(base.id)).toMatchObject({
      cluster: CLUSTER,
      by: "1".repeat(32),
    });
  });

  test.each(Object.entries(DISPENSABLE))("%s: nothing depends on it", async (_, keyIn) => {
    const scene = await running(mode);
    await scene.region.harm(await keyIn(scene), harm);
    await expectSound(scene);
    await scene.region.member.tick(DAY);
    expect(scene.region.member.repairs).toEqual([]);
    await expectSound(scene);
  });

  test.each(["manifest", "chunk"])("%s of an opening without a later base: a new host waits", async (part) => {
    const { region, opening } = await restored(mode);
    const member = await region.start();
    await region.harm(part === "chunk" ? await region.chunkOf(opening) : manifestKey(CLUSTER, opening.id), harm);
    expect(await region.newHost()).toMatchObject({ code: "checkpoint-damaged", details: { damaged: [opening.id] } });
    await member.tick(MINUTE);
    expect(await region.newHost()).toEqual(["a"]);
  });

  test("record of a generation without a checkpoint: the rollback stays", async () => {
    const scene = await restored(mode);
    await scene.region.harm(await lastAt(scene, `${AT}epochs/`), harm);
    expect(await scene.region.newHost()).toEqual(["a"]);
    expect(await scene.region.restore("latest")).toMatchObject({ generation: 3, rows: { t: 1 } });
  });
});

test.each(HARMS)("key record, %s: a member writes it again", async (harm) => {
  const scene = await running("encrypted");
  const { region } = scene;
  for (const key of await region.keysAt("sealing/")) await region.harm(key, harm);
  await region.member.maintain(5 * MINUTE);
  await expectSound(scene);
});
