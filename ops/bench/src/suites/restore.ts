/** Measures how long a region of a million rows is gone: from an empty disk until a router's first right answer, with a real S3 server. */
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Rng } from "@patina/base";
import { type Manifest, UPLOAD_MS_MAX } from "@patina/checkpoint";
import { startCephServer } from "@patina/checkpoint/testing";
import { Fleet, type Host, outputOf, runCommand, until } from "@patina/testkit";
import { childWithArgument, cpuMsOf, peakMibOf } from "../meters/process-tree.ts";
import { type Figure, figure } from "../report.ts";
import { secondsOf } from "../rounds.ts";
import type { SuiteOptions } from "./suite.ts";

const FULL = { rows: 1_000_000, rounds: 3 };
const QUICK = { rows: 20_000, rounds: 1 };
const MACHINES_PER_APP = 100;
const ROWS_PER_LOAD = 10_000;
const BACK_WITHIN_MS = 600_000;
const SAMPLE_EVERY_MS = 100;
const BARE_RESTORE = fileURLToPath(new URL("../peers/bare-restore.child.ts", import.meta.url));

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
  const series = (name: string, unit: string) => ({ name, unit, values: [] as number[] });
  const plain = series("download, unpack and open", "s");
  const boot = series("empty disk → right answer", "s");
  const command = series("restore --replace → right answer", "s");
  const plainPeak = series("peak memory of the download", "MiB");
  const bootPeak = series("peak memory of the agent, empty disk", "MiB");
  const replacedPeak = series("peak memory of the agent, --replace", "MiB");
  const commandPeak = series("peak memory of the command, --replace", "MiB");
  const bootCpu = series("CPU time of the agent, empty disk → right answer", "s");
  for (let round = 0; round < rounds; round++) {
    await host.loseDisk();
    const printed = await outputOf(runCommand(process.execPath, [BARE_RESTORE, fleet.checkpoints, base.id, path]));
    const { seconds, mib } = JSON.parse(printed) as { seconds: number; mib: number };
    plain.values.push(seconds);
    plainPeak.values.push(mib);
    host.launch();
    boot.values.push(await secondsOf(async () => untilRight(fleet)));
    bootPeak.values.push(peakMibOf(host.pid));
    bootCpu.values.push(cpuMsOf(host.pid) / 1000);
    const restore = async (): Promise<void> => {
      commandPeak.values.push(await replaceRegion(fleet, base.id));
      await untilRight(fleet);
    };
    command.values.push(await secondsOf(restore));
    replacedPeak.values.push(peakMibOf(host.pid));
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
    figure(bootCpu),
    figure(plainPeak),
    ...[bootPeak, replacedPeak, commandPeak].map((peak) => figure(peak, { versus: plainPeak, better: "less" })),
  ];
}

/** Returns the command's peak memory in MiB. */
async function replaceRegion(fleet: Fleet, checkpoint: string): Promise<number> {
  let pid: number | undefined;
  let peakMib = 0;
  const sampling = setInterval(() => {
    pid ??= childWithArgument("--replace");
    if (pid !== undefined) peakMib = Math.max(peakMib, peakMibOf(pid));
  }, SAMPLE_EVERY_MS);
  try {
    await outputOf(fleet.patina("region", "restore", "--region", "iad", "--from", checkpoint, "--replace"));
    return peakMib;
  } finally {
    clearInterval(sampling);
  }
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
