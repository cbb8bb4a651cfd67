/** A base needs disk space for the rows that a database has now, and not for the largest size that its file has ever had. */
import { spawnSync } from "node:child_process";
import { statfsSync } from "node:fs";
import { join } from "node:path";
import { skipBecause } from "@patina/base/testing";
import { afterAll, expect, test } from "vitest";
import { LoneRegion } from "../testing/lone-region.ts";

const MIB = 1 << 20;
/** What every copy leaves free for the database and its log. */
const RESERVE_MIB = 64;
const ROWS = 40;
/** In base64, a row takes about 0.5 MiB, so all rows take about 20 MiB. */
const ROW_BYTES = 384 << 10;

const region = new LoneRegion();
const mount = (...args: string[]): boolean => spawnSync("mount", [...args, region.dir]).status === 0;
const isMounted = mount("-t", "tmpfs", "-o", "size=256m", "tmpfs");
afterAll(async () => {
  if (isMounted) spawnSync("umount", ["--lazy", region.dir]);
  await region.close();
});

/** Resizes the file system so that this much is free beyond the reserve. */
function leaveRoom(mebibytes: number): void {
  const { blocks, bfree, bsize } = statfsSync(join(region.dir, "member"));
  const bytes = (blocks - bfree) * bsize + (RESERVE_MIB + mebibytes) * MIB;
  expect(mount("-o", `remount,size=${bytes}`)).toBe(true);
}

test(
  "a base fits where the pages in use fit, however large the file and its log are",
  skipBecause(isMounted ? undefined : "file systems cannot be mounted here"),
  async () => {
    const member = await region.start();
    const ids = Array.from({ length: ROWS }, (_, n) => `row-${String(n).padStart(2, "0")}`);
    const remove = (id: string): void => member.commit({ table: "t", values: { id }, deleted: true });
    for (const id of ids) member.write(id, ROW_BYTES);
    leaveRoom(18);
    await expect(member.take("base")).rejects.toMatchObject({ code: "disk-full" });

    // A fifth of the pages are free now. That alone would not make the agent compact the image.
    ids.splice(0, ROWS / 5).forEach(remove);
    leaveRoom(18);
    expect((await member.take("base")).content.bytes).toBeLessThan(18 * MIB);

    ids.splice(1).forEach(remove);
    leaveRoom(2);
    await member.take("base");
    leaveRoom(8);
    expect(await region.newHost()).toEqual(ids);
  },
);
