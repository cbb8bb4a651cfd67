/**
 * Implements `patina checkpoint verify --drill`, which shows whether a backup is usable. It has one agent per cluster
 * run a drill, which is a test restore that is compared with live rows. The recorded result is called a proof.
 */
import type { Proof } from "@patina/checkpoint";
import { API } from "@patina/contract";
import type { Command } from "commander";
import { pc } from "../colours.js";
import { print, renderTable, seconds } from "../output.js";
import { findClusterAgent, type ClusterFlags, clustersOf, withClusterOptions } from "./checkpoint-clusters.js";
import { loadFleet } from "./options.js";
import { checkpointArgument } from "./typed-times.js";

/** This is long enough to restore any amount of data that fits on a worker. */
const DRILL_TIMEOUT_MS = 3_600_000;

export function addCheckpointDrill(checkpoint: Command): void {
  withClusterOptions(
    checkpoint
      .command("drill", { hidden: true })
      .description("have an agent restore a checkpoint to a temporary directory, and compare it with live rows")
      .argument("[id]", "a checkpoint id, a time, or `latest`", checkpointArgument, "latest"),
  ).action(drill);
}

export async function drill(id: string, options: ClusterFlags): Promise<void> {
  const fleet = await loadFleet(options);
  const proofs: Proof[] = [];
  for (const cluster of clustersOf(fleet, options)) {
    const client = await findClusterAgent(fleet, cluster);
    proofs.push(await client.call(API.drillCheckpoint, { path: { id }, timeoutMs: DRILL_TIMEOUT_MS }));
  }
  print(options.output, proofs, () =>
    renderTable(
      ["cluster", "checkpoint", "restored in", "bytes", "rows", "compared with live rows"],
      proofs.map((it) => [it.cluster, it.checkpoint, pc.green(seconds(it.tookMs)), it.bytes, it.rows, it.sampled]),
    ),
  );
}
