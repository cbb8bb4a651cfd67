/**
 * Implements `patina workers release`, which removes a lease that a user's own scheduler holds on a worker. The
 * scheduler keeps renewing the lease, and its machines count as unhealthy if the lease expires. Releasing the lease
 * ends that monitoring without deleting any rows.
 */
import { AppError, printable } from "@patina/base";
import { API } from "@patina/contract";
import { WORKER_SOURCES } from "@patina/endpoints";
import type { Command } from "commander";
import { print } from "../output.js";
import { findWorker } from "./find-worker.js";
import { type CommonOptions, loadFleet } from "./options.js";
import { findAgentForWrite } from "./sql.js";

interface Flags extends CommonOptions {
  readonly region?: string;
  readonly force?: boolean;
}

export function addRelease(command: Command): void {
  command
    .argument("<name>", "the worker")
    .argument("<lease>", "the name of the lease")
    .option(
      "--force",
      "release the lease even if it has expired and still covers machines, which then count as healthy again",
    )
    .action(release);
}

async function release(worker: string, lease: string, options: Flags): Promise<void> {
  // The leases `docker`, `file` and `consul` are held by `patina register`, and not by a scheduler.
  if (WORKER_SOURCES.includes(lease)) {
    throw new AppError("bad-request", `the lease ${lease} belongs to a registrar`, {
      hint: "Stop the registrar, and run `patina register --leave` on its host.",
    });
  }
  const prefersOwnAgent = true; // Ask the agent on that worker first. The release below goes to the same agent.
  // The API lists all leases as `registrars`, whoever holds them.
  const { region, registrars = {} } = await findWorker(await loadFleet(options), worker, options, prefersOwnAgent);
  if (!Object.hasOwn(registrars, lease)) {
    throw new AppError("bad-request", `the worker ${worker} has no lease ${lease}`, {
      hint: `\`patina workers list --region ${region}\` shows the leases.`,
    });
  }
  const query = { worker, ...(options.force === true && { force: true }) };
  const ownAgent = await findAgentForWrite({ ...options, region, worker });
  await ownAgent.call(API.forgetRegistrar, { path: { source: lease }, query });
  print(options.output, { region, worker, lease }, () => `released the lease ${lease} of ${printable(worker)}\n`);
}
