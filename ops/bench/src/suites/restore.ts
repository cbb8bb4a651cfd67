/** Measures how long a region of a million rows is gone: from an empty disk until a router's first right answer, with a real S3 server. */
import { closeSync, fsyncSync, openSync, rmSync, writeSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { brotliDecompress } from "node:zlib";
import { must, type Rng } from "@patina/base";
import {
  chunkKeyOf,
  DEFAULT_LIMITS,
  type Manifest,
  type ObjectStore,
  openObjectStore,
  UPLOAD_MS_MAX,
} from "@patina/checkpoint";
import { startCephServer } from "@patina/checkpoint/testing";
import { Database } from "@patina/sqlite";
import { Fleet, type Host, outputOf, until } from "@patina/testkit";
import { type Figure, figure } from "../report.js";
import { secondsOf } from "../rounds.js";
import type { SuiteOptions } from "./suite.js";

const FULL = { rows: 1_000_000, rounds: 3 };
const QUICK = { rows: 20_000, rounds: 1 };
const MACHINES_PER_APP = 100;
const ROWS_PER_LOAD = 10_000;
const BACK_WITHIN_MS = 600_000;

export async function restoreSuite({ isQuick, dir, rng }: SuiteOptions): Promise<Figure[]> {
  const ceph = await startCephServer();
  let fleet: Fleet | undefined;
  try {
    const settings = () => ({ "checkpoint.schedule": "off" });
    fleet = await Fleet.start({
      hosts: { global: 1, iad: 1 },
      machines: 0,
      checkpoints: await ceph.newStoreUrl(),
      settings,
    });
    const { rows, rounds } = isQuick ? QUICK : FULL;
    await fill(fleet.host("iad-1"), rows, rng);
    return await measure(fleet, rounds, join(dir, "plain.db"));
  } finally {
    await fleet?.stop();
    await ceph.stop();
  }
}

async function fill({ client, name: worker }: Host, rows: number, rng: Rng): Promise<void> {
  for (let at = 0; at < rows; at += ROWS_PER_LOAD) {
    const lines = Array.from({ length: ROWS_PER_LOAD }, (_, n) => {
      const [id, app] = [`machine-${at + n}`, `app-${Math.floor((at + n) / MACHINES_PER_APP)}`];
      return JSON.stringify({
        id,
        app,
        worker,
        state: "started",
        address: `127.1.${rng.below(256)}.${rng.below(256)}:8000`,
      });
    });
    await client.load("machines", Buffer.from(lines.join("\n")));
  }
}

async function measure(fleet: Fleet, rounds: number, path: string): Promise<Figure[]> {
  const host = fleet.host("iad-1");
  const base = await host.client.request<Manifest>("/v1/checkpoints", { method: "POST", timeoutMs: UPLOAD_MS_MAX });
  const objects = openObjectStore(fleet.checkpoints);
  const times = (name: string) => ({ name, unit: "s", values: [] as number[] });
  const [plain, boot, command] = [
    times("download, unpack and open"),
    times("empty disk → right answer"),
    times("restore --replace → right answer"),
  ];
  for (let round = 0; round < rounds; round++) {
    await host.loseDisk();
    plain.values.push(await secondsOf(async () => downloadAndOpen(objects, base, path)));
    host.launch();
    boot.values.push(await secondsOf(async () => untilRight(fleet)));
    const restore = async (): Promise<void> => {
      await outputOf(fleet.patina("region", "restore", "iad", "--from", base.id, "--replace"));
      await untilRight(fleet);
    };
    command.values.push(await secondsOf(restore));
  }
  const stored = base.content.chunks.reduce((sum, chunk) => sum + chunk.stored, 0);
  return [
    figure({
      name: `database of ${base.tables["machines"]?.rows ?? 0} rows`,
      unit: "MB",
      values: [base.content.bytes / 1e6],
    }),
    figure({ name: "as stored", unit: "MB", values: [stored / 1e6] }),
    figure(plain),
    ...[boot, command].map((measured) => figure(measured, { versus: plain, better: "less" })),
  ];
}

async function untilRight(fleet: Fleet): Promise<void> {
  const isRight = async (): Promise<boolean> => {
    const { endpoints, regions } = await fleet
      .client("global-1")
      .request<{ endpoints?: unknown[]; regions?: { grade: string }[] }>("/v1/apps/app-7/placement", {
        accept: [404, 503],
      });
    return regions?.[0]?.grade === "live" && endpoints?.length === MACHINES_PER_APP;
  };
  await until("the router has the region's own answer", isRight, BACK_WITHIN_MS);
}

/** The least that any restore does: it checks nothing, and starts no process. */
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
  must(
    db.prepare("SELECT id FROM machines WHERE app = 'app-7'").all()[MACHINES_PER_APP - 1],
    "all machines of the app",
  );
  db.close();
  rmSync(path);
}
