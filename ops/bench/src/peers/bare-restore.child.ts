/**
 * The least that any restore does: it downloads and opens a checkpoint, and checks nothing. It prints the seconds that
 * this took, without the start of the process, and its peak memory in MiB.
 */
import { closeSync, fsyncSync, openSync, rmSync, writeSync } from "node:fs";
import { promisify } from "node:util";
import { brotliDecompress } from "node:zlib";
import { must } from "@patina/base";
import {
  chunkKeyOf,
  DEFAULT_LIMITS,
  type Manifest,
  type ObjectStore,
  openObjectStore,
  readManifest,
} from "@patina/checkpoint";
import { Database } from "@patina/sqlite";
import { peakMibOf } from "../meters/process-tree.ts";
import { secondsOf } from "../rounds.ts";

const [url = "", id = "", toPath = ""] = process.argv.slice(2);
const store = openObjectStore(url);
const base = await readManifest(store, "iad", id);
const seconds = await secondsOf(async () => downloadAndOpen(store, base, toPath));
process.stdout.write(JSON.stringify({ seconds, mib: peakMibOf(process.pid) }));

async function downloadAndOpen(objects: ObjectStore, { content }: Manifest, path: string): Promise<void> {
  const file = openSync(path, "w");
  const queue = content.chunks.entries();
  const drain = async (): Promise<void> => {
    for (const [n, chunk] of queue) {
      const stored = must(await objects.get(chunkKeyOf(objects, "iad", chunk)), "a chunk");
      const bytes =
        chunk.codec === "brotli"
          ? await promisify(brotliDecompress)(stored, { chunkSize: DEFAULT_LIMITS.chunkBytes })
          : stored;
      writeSync(file, bytes, 0, bytes.length, n * DEFAULT_LIMITS.chunkBytes);
    }
  };
  await Promise.all(Array.from({ length: DEFAULT_LIMITS.concurrency }, drain));
  fsyncSync(file);
  closeSync(file);
  const db = new Database(path, { readonly: true });
  must(db.prepare("SELECT id FROM machines WHERE app = 'app-7'").all()[0], "a machine of the app");
  db.close();
  rmSync(path);
}
