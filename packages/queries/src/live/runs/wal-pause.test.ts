/** Runs wait for a long write-ahead log, but not for ever. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { WalPause } from "./wal-pause.ts";

test("a pause ends when the log is short again, or when its time is up", async () => {
  const dir = mkdtempSync(join(tmpdir(), "patina-wal-pause-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const path = join(dir, "state.db");
  writeFileSync(`${path}-wal`, "too long");
  const pause = async (walPauseMs: number): Promise<number> => {
    await new WalPause(path, { walBytesMax: 4, walPauseMs }).wait();
    return walPauseMs;
  };
  const patient = pause(3_600_000);
  expect(await Promise.race([patient, pause(200)])).toBe(200);
  writeFileSync(`${path}-wal`, "");
  expect(await patient).toBe(3_600_000);
});
