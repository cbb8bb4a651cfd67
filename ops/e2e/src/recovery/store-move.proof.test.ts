/** A fleet moves between the buckets of a real S3 server. */
import { appendFileSync, copyFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { needs } from "@patina/base/testing";
import { CEPH_PROGRAMS, startCephServer } from "@patina/checkpoint/testing";
import { openObjectStore } from "@patina/checkpoint";
import { outputOf, until } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { SCHEDULED, startQuietFleet } from "../testing/fleets.ts";
import { expectRows, put } from "../testing/replicas.ts";
import { untilCheckpointed } from "../testing/restores.ts";
import { directoryOf, failure, moveStore, storeAt, takeBase } from "../testing/stores.ts";

const RESTORE = ["region", "restore", "--region", "iad", "--from", "latest", "--replace"];

test(
  "a fleet moves to an encrypted bucket under writes, loses a region, and restores it",
  { ...needs(...CEPH_PROGRAMS), timeout: 600_000 },
  async () => {
    const ceph = await startCephServer();
    onTestFinished(async () => ceph.stop());
    const [former, next] = [await ceph.newStoreUrl(), await ceph.newStoreUrl()];
    const fleet = await startQuietFleet({ global: 1, iad: 2 }, SCHEDULED, { checkpoints: former });
    onTestFinished(async () => fleet.stop());
    const [first, second] = [fleet.host("iad-1"), fleet.host("iad-2")];
    const written = ["before-the-move"];
    await put(first, written);
    await untilCheckpointed(first);
    const old = await takeBase(first);

    // This host has no credentials for the bucket's profile, although the operator has.
    const withProfile = next.replace("profile=default", "profile=backup");
    const [own, shared] = [join(fleet.dir, "credentials"), ceph.env["AWS_SHARED_CREDENTIALS_FILE"] ?? ""];
    copyFileSync(shared, own);
    appendFileSync(
      shared,
      /\[default\][^[]*/.exec(readFileSync(shared, "utf8"))?.[0].replace("default", "backup") ?? "",
    );
    await first.restart();
    await fleet.host("global-1").restart();
    second.env = { ...second.env, AWS_SHARED_CREDENTIALS_FILE: own };
    await second.restart();
    expect(await moveStore(fleet, withProfile, "--encrypt")).toSatisfy(failure("iad-2: "));
    expect(await storeAt(first)).toBe(former);
    copyFileSync(shared, own);
    await second.restart();

    let hostFiles: string | undefined;
    const moving = moveStore(fleet, withProfile, "--encrypt").finally(() => (hostFiles ??= ""));
    await until(
      "the move has ended",
      async () => {
        const id = `during-${written.length}`;
        await put(written.length % 2 === 0 ? first : second, [id]);
        written.push(id);
        return hostFiles !== undefined;
      },
      240_000,
    );
    hostFiles = await outputOf(moving);
    await put(second, ["after-the-move"]);
    await fleet.untilEqual("iad");
    await untilCheckpointed(first);
    expect(await Promise.all(fleet.hosts().map(storeAt))).toEqual([withProfile, withProfile, withProfile]);
    await outputOf(fleet.patina("checkpoint", "verify", old));
    const bucket = openObjectStore(next);
    for (const { key } of await bucket.list("v1/iad/m/"))
      expect(Buffer.from((await bucket.get(key)) ?? []).toString()).toMatch(/^PTN1/);

    // The disks take the note of the move with them, and the configuration still names the former bucket.
    await fleet.loseDisks("iad");
    first.launch();
    await until("the empty agent waits, and names the new bucket", () =>
      /marked as moved.*waits for the store/.test(first.log()),
    );
    await first.kill();
    expect(await fleet.patina(...RESTORE, "--store", former)).toSatisfy(failure("object-store-moved"));
    await outputOf(fleet.patina(...RESTORE, "--fleet", directoryOf(fleet)));
    await fleet.deliver(hostFiles);
    await fleet.startAgents("iad");
    await expectRows(fleet, [...written, "after-the-move"]);
    await outputOf(fleet.patina("verify", "--all", "--within", "60"));
  },
);
