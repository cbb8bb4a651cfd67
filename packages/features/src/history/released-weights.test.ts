/** Opens the `history.db` of an agent of version 0.6.0 (467b11b62), the first release to record weights. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { encodeKey } from "@patina/database";
import { changeTextWithWeights } from "@patina/endpoints";
import { expect, onTestFinished, test } from "vitest";
import { HistoryJournal } from "./journal.ts";

/** The file is compressed with gzip, and in base64. */
const released = JSON.parse(readFileSync(new URL("../testing/467b11b62.json", import.meta.url), "utf8")) as {
  readonly "history.db": string;
};
const RESTARTED_MS = Date.parse("2027-01-04T04:00:00Z");

test("the recorded weights stay, and the first scan finds those that have changed since", () => {
  const dir = mkdtempSync(join(tmpdir(), "patina-released-weights-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  writeFileSync(join(dir, "history.db"), gunzipSync(Buffer.from(released["history.db"], "base64")));
  const journal = new HistoryJournal(join(dir, "history.db"), RESTARTED_MS);
  onTestFinished(() => journal.close());
  const changesOf = (app: string): string[] =>
    journal.changes(app, 0, { at: Infinity, seq: Infinity }, 10).map(changeTextWithWeights).reverse();
  const scan = (id: string, app: string, address: string, weight: number): void => {
    const row = { app, state: "started", worker: "iad-1", address, weight };
    journal.record([{ table: "machines", key: encodeKey([id]), id, atMs: RESTARTED_MS, row }]);
  };
  expect(changesOf("web")).toEqual(["healthy", "weight 0.1 → 0.2"]);

  scan("canary", "web", "10.0.0.1:80", 1);
  expect(changesOf("web")).toEqual(["healthy", "weight 0.1 → 0.2", "weight 0.2 → 1"]);
  // The default weight is not stored, so this change shows only if the stored weights count as complete.
  scan("iad-1/docker/0bef279b877f", "blog", "127.0.0.1:47314", 3);
  expect(changesOf("blog").at(-1)).toBe("weight 1 → 3");
});
